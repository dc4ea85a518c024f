import { serverStream, service, unary } from "../method.js";
import { bytes, int64, message, nested, signedId } from "../schema.js";
import type { Of } from "../schema.js";
import { HeaderResponse, KeyValue, ResponseHeader } from "./common.js";

export const LockRequest = message({ name: bytes(1), lease: signedId(2) });

export const LockResponse = message({ header: nested(1, ResponseHeader), key: bytes(2) });

export const UnlockRequest = message({ key: bytes(1) });

export const CampaignRequest = message({ name: bytes(1), lease: signedId(2), value: bytes(3) });

export const LeaderKey = message({ name: bytes(1), key: bytes(2), rev: int64(3), lease: signedId(4) });
export type LeaderKey = Of<typeof LeaderKey>;

export const CampaignResponse = message({ header: nested(1, ResponseHeader), leader: nested(2, LeaderKey) });

export const LeaderRequest = message({ name: bytes(1) });

export const LeaderResponse = message({ header: nested(1, ResponseHeader), kv: nested(2, KeyValue) });
export type LeaderResponse = Of<typeof LeaderResponse>;

export const ResignRequest = message({ leader: nested(1, LeaderKey) });

export const ProclaimRequest = message({ leader: nested(1, LeaderKey), value: bytes(2) });

export const Lock = service("v3lockpb.Lock", {
  Lock: unary(LockRequest, LockResponse, "lock/lock"),
  Unlock: unary(UnlockRequest, HeaderResponse, "lock/unlock"),
});

export const Election = service("v3electionpb.Election", {
  Campaign: unary(CampaignRequest, CampaignResponse, "election/campaign"),
  Proclaim: unary(ProclaimRequest, HeaderResponse, "election/proclaim"),
  Leader: unary(LeaderRequest, LeaderResponse, "election/leader"),
  Observe: serverStream(LeaderRequest, LeaderResponse, "election/observe"),
  Resign: unary(ResignRequest, HeaderResponse, "election/resign"),
});
