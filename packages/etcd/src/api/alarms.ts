import { servesData } from "@raftkv/node/internal/light";
import type { NodeStatus } from "@raftkv/node";
import type { Caller } from "./caller.js";
import { CORRUPT, NO_SPACE, refuse } from "../wire/errors.js";
import type { LocalMember } from "./local-member.js";
import { ALARM_ACTION, ALARM_TYPE, toId } from "../wire/index.js";
import type { AlarmMember, AlarmRequest } from "../wire/index.js";

export type FoundAlarms = Pick<NodeStatus, "diskFull" | "hashAlarm">;

/** As in etcd, NOSPACE rejects requests that grow the store, and CORRUPT rejects all key-value requests. */
export function refuseUnderAlarm({ machine }: LocalMember, grows: boolean): void {
  const alarms = machine?.alarms;
  if (alarms === undefined || alarms.length === 0) return;
  if (alarms.some(({ type }) => type === ALARM_TYPE.CORRUPT)) refuse(CORRUPT);
  if (grows) refuse(NO_SPACE);
}

/** Returns the alarms that clients raised, plus those that this node detected. Detected alarms clear automatically. */
export function alarmsOf(member: LocalMember, { diskFull, hashAlarm }: FoundAlarms): AlarmMember[] {
  const raised = (member.machine?.alarms ?? []).map((one) => ({
    memberID: toId(one.member),
    alarm: one.type,
  }));
  const found = [
    ...(diskFull ? [ALARM_TYPE.NOSPACE] : []),
    ...(hashAlarm === null ? [] : [ALARM_TYPE.CORRUPT]),
  ];
  const isNew = (type: number): boolean =>
    !raised.some((one) => one.memberID === member.id && one.alarm === type);
  return [...raised, ...found.filter(isNew).map((alarm) => ({ memberID: member.id, alarm }))];
}

export async function serveAlarm(caller: Caller, request: AlarmRequest): Promise<AlarmMember[]> {
  const { member } = caller;
  const { action, alarm: type, memberID } = request;
  if (action === ALARM_ACTION.GET) {
    if (member.machine !== null)
      await caller.read({ linearizable: true, isLarge: false, needs: "anybody", run: () => null });
    const alarms = alarmsOf(member, await member.node.status(false));
    // The call is refused, because a node that serves no data cannot know that the cluster has no alarms (C30).
    if (alarms.length === 0 && !servesData(member.condition.calls) && member.machine === null)
      refuse(member.unavailable);
    return alarms.filter(({ alarm }) => type === ALARM_TYPE.NONE || alarm === type);
  }
  // A read without `needs` requires the root role, so this read serves as the permission check.
  if (member.node.auth.enabled) await caller.read({ linearizable: true, isLarge: false, run: () => null });
  const raise = action === ALARM_ACTION.ACTIVATE;
  if (!raise && action !== ALARM_ACTION.DEACTIVATE) return [];
  if (type !== ALARM_TYPE.NOSPACE && type !== ALARM_TYPE.CORRUPT) return [];
  const { changed } = await caller.write({ kind: "alarm", raise, member: BigInt(memberID), type });
  return raise || changed ? [{ memberID, alarm: type }] : [];
}
