/** The protobuf wire types, which are stored in the lowest three bits of a field's tag. */
export const WIRE = { varint: 0, fixed64: 1, delimited: 2, groupStart: 3, groupEnd: 4, fixed32: 5 } as const;
