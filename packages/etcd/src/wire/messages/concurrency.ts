import { serverStream, service, unary } from "../method.js";
import { bytes, int64, message, nested, signedId } from "../schema.js";
import type { Of } from "../schema.js";
import { KeyValue, ResponseHeader } from "./common.js";

export const LockRequest = message({ name: bytes(1), lease: signedId(2) });
export type LockRequest = Of<typeof LockRequest>;

export const LockResponse = message({ header: nested(1, ResponseHeader), key: bytes(2) });
export type LockResponse = Of<typeof LockResponse>;

export const UnlockRequest = message({ key: bytes(1) });
export type UnlockRequest = Of<typeof UnlockRequest>;

export const UnlockResponse = message({ header: nested(1, ResponseHeader) });
export type UnlockResponse = Of<typeof UnlockResponse>;

export const CampaignRequest = message({ name: bytes(1), lease: signedId(2), value: bytes(3) });
export type CampaignRequest = Of<typeof CampaignRequest>;

export const LeaderKey = message({ name: bytes(1), key: bytes(2), rev: int64(3), lease: signedId(4) });
export type LeaderKey = Of<typeof LeaderKey>;

export const CampaignResponse = message({ header: nested(1, ResponseHeader), leader: nested(2, LeaderKey) });
export type CampaignResponse = Of<typeof CampaignResponse>;

export const LeaderRequest = message({ name: bytes(1) });
export type LeaderRequest = Of<typeof LeaderRequest>;

export const LeaderResponse = message({ header: nested(1, ResponseHeader), kv: nested(2, KeyValue) });
export type LeaderResponse = Of<typeof LeaderResponse>;

export const ResignRequest = message({ leader: nested(1, LeaderKey) });
export type ResignRequest = Of<typeof ResignRequest>;

export const ResignResponse = message({ header: nested(1, ResponseHeader) });
export type ResignResponse = Of<typeof ResignResponse>;

export const ProclaimRequest = message({ leader: nested(1, LeaderKey), value: bytes(2) });
export type ProclaimRequest = Of<typeof ProclaimRequest>;

export const ProclaimResponse = message({ header: nested(1, ResponseHeader) });
export type ProclaimResponse = Of<typeof ProclaimResponse>;

export const Lock = service("v3lockpb.Lock", {
  Lock: unary(LockRequest, LockResponse, "lock/lock"),
  Unlock: unary(UnlockRequest, UnlockResponse, "lock/unlock"),
});

export const Election = service("v3electionpb.Election", {
  Campaign: unary(CampaignRequest, CampaignResponse, "election/campaign"),
  Proclaim: unary(ProclaimRequest, ProclaimResponse, "election/proclaim"),
  Leader: unary(LeaderRequest, LeaderResponse, "election/leader"),
  Observe: serverStream(LeaderRequest, LeaderResponse, "election/observe"),
  Resign: unary(ResignRequest, ResignResponse, "election/resign"),
});
