# npm start and npm test fetch the pinned pnpm through npm; pnpm need not fetch itself a second time.
pmOnFail: ignore

packages:
  - packages/*
  - tests/*
  - bench

# The tests of each package use tests/kit, which uses the packages.
ignoreWorkspaceCycles: true

# Each script builds what it needs and uses every processor, so the packages take turns in any order.
workspaceConcurrency: 1
tasks:
  build:
    dependsOn: []
  test:
    dependsOn: []

# Both carry prebuilt binaries, so their install scripts need not run; pnpm wants to be told.
allowBuilds:
  classic-level: false
  msgpackr-extract: false

# pino-pretty reads its configuration file with this one; 5.1 wants Node.js 22, we promise 20.19.
overrides:
  strip-json-comments: 5.0.3
  # minio's XML library accepts any sax, and sax 2 wants Node.js 22 too.
  sax: ^1.8.1
