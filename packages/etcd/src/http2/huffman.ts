import { CompressionError } from "./errors.js";

/** The code length in bits for each byte value, followed by that of the EOS symbol (RFC 7541, appendix B). */
const CODE_BITS = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28,
  28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7,
  8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19,
  13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13,
  28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21,
  22, 23, 22, 23, 23, 24, 22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23,
  22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25,
  19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25,
  25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26, 30,
];
const EOS = 256;

/**
 * The decoding tree. The Huffman code is canonical, so the code lengths determine it. The children of a node are
 * at `2 * node` and `2 * node + 1`. A negative child is a leaf that holds the bitwise complement of its symbol.
 */
const TREE = ((): Int16Array => {
  const tree = new Int16Array(2 * EOS);
  const words = CODE_BITS.map((bits, symbol) => ({ bits, symbol })).sort((a, b) => a.bits - b.bits);
  let nodes = 1;
  let code = -1;
  let lastBits = 0;
  for (const { bits, symbol } of words) {
    code = (code + 1) << (bits - lastBits);
    lastBits = bits;
    let node = 0;
    for (let bit = bits - 1; bit > 0; bit--) node = tree[2 * node + ((code >> bit) & 1)] ||= nodes++;
    tree[2 * node + (code & 1)] = ~symbol;
  }
  return tree;
})();

/** Short strings are decoded into this one buffer, so that a usual header allocates none. */
const SCRATCH = Buffer.allocUnsafeSlow(1024);

/** Decodes to a Latin-1 string. @throws {CompressionError} */
export function decodeHuffman(bytes: Buffer, from: number, to: number): string {
  // The shortest code has five bits.
  const lengthMax = Math.ceil(((to - from) * 8) / 5);
  const text = lengthMax <= SCRATCH.length ? SCRATCH : Buffer.allocUnsafe(lengthMax);
  let length = 0;
  let node = 0;
  let bitsSinceSymbol = 0;
  for (let at = from; at < to; at++) {
    const byte = bytes[at] as number;
    for (let bit = 7; bit >= 0; bit--) {
      node = TREE[2 * node + ((byte >> bit) & 1)] as number;
      bitsSinceSymbol += 1;
      if (node > 0) continue;
      if (~node === EOS) throw new CompressionError("a string holds the end mark");
      text[length++] = ~node;
      node = 0;
      bitsSinceSymbol = 0;
    }
  }
  // The bits after the last symbol are padding, which must be the first bits of EOS: all ones (RFC 7541, 5.2).
  const padding = (1 << bitsSinceSymbol) - 1;
  if (bitsSinceSymbol > 7 || ((bytes[to - 1] as number) & padding) !== padding)
    throw new CompressionError("a string is not padded with up to seven ones");
  return text.toString("latin1", 0, length);
}
