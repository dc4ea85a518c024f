import { Packr } from "msgpackr";

/** Records are disabled, as in the client protocol, so that each message can be decoded by itself. */
const packr = new Packr({ useRecords: false, copyBuffers: true });

/** The requests of one event-loop turn, each as [id, key, value]. */
export type Requests = readonly (readonly [number, string, Uint8Array])[];
/** The ids of the completed requests. */
export type Answers = readonly number[];

export const encode = (frame: Requests | Answers): Buffer => packr.pack(frame);
export const decodeRequests = (frame: Buffer): Requests => packr.unpack(frame) as Requests;
export const decodeAnswers = (frame: Buffer): Answers => packr.unpack(frame) as Answers;

export const SOCKET_OPTIONS = { perMessageDeflate: false, maxPayload: 64 * 1024 * 1024 } as const;
