import { drafts, hasTyped, keepDraftsOf } from "./keys/drafts.js";
import { Confirm, ask } from "./parts/notices.js";
import type { Session } from "./parts/session.js";
import { Text } from "./parts/text.js";
import { currentTicket, dropEndedTicket, markLogOut } from "./parts/ticket.js";

/** The reload leaves nothing of the user's in the page. The drafts go first, or the browser would offer to stay. */
function followLogOut(): void {
  if (!dropEndedTicket()) return;
  drafts.set(new Map());
  location.reload();
}

dropEndedTicket();
for (const event of ["storage", "pageshow"]) addEventListener(event, followLogOut);

export function Account({ session: { isReadOnly, node, user } }: { session: Session }) {
  const logOut = async (): Promise<void> => (markLogOut(), followLogOut());
  const warning = (
    <Confirm title="Discard what you have not saved?" verb="Discard and log out" isDangerous act={logOut} />
  );
  keepDraftsOf(user);
  return (
    <div class="account">
      {isReadOnly && (
        <span class="badge" title="Start the node with --console on to allow changes.">
          read-only
        </span>
      )}
      <span class="cut">
        {user !== null && (
          <>
            <Text bytes={user} /> on{" "}
          </>
        )}
        {node}
      </span>
      {/* A login by certificate has no ticket, and only the browser can end it. */}
      {user !== null && currentTicket() !== null && (
        <button onClick={() => (hasTyped() ? ask(warning) : void logOut())}>Log out</button>
      )}
    </div>
  );
}
