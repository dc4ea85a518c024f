# npm start and npm test fetch the pinned pnpm through npx; pnpm need not fetch itself a second time.
pmOnFail: ignore

packages:
  - packages/*
  - tests/*
  - bench

# The tests of each package use tests/kit, which uses the packages.
ignoreWorkspaceCycles: true

# Both carry prebuilt binaries, so their install scripts need not run; pnpm wants to be told.
allowBuilds:
  classic-level: false
  msgpackr-extract: false

# pino-pretty reads its configuration file with this one; 5.1 wants Node.js 22, we promise 20.19.
overrides:
  strip-json-comments: 5.0.3
  # minio's XML library accepts any sax, and sax 2 wants Node.js 22 too.
  sax: ^1.8.1
