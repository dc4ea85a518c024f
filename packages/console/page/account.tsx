import type { Session } from "./parts/session.js";
import { Text } from "./parts/text.js";
import { setTicket } from "./parts/ticket.js";

export function Account({ session: { isReadOnly, node, user } }: { session: Session }) {
  const logOut = (): void => {
    setTicket(null);
    location.reload();
  };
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
      {user !== null && <button onClick={logOut}>Log out</button>}
    </div>
  );
}
