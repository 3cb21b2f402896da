// A TaskManager that jobs avoid after repeated failures.
import type { TaskManager } from "./api";
import { time } from "./format";

export const BlockedBadge = ({ of }: { of: TaskManager }) => of.blocked ? <span class="state pill FAILED">blocked</span> : null;

export const BlockedNotice = ({ of }: { of: TaskManager }) => of.blocked ? (
  <div class="notice bad" role="status">
    It is blocked, because {of.blockedReason}. Until {time(of.blockedUntil ?? 0)}, jobs use it only as a last resort.
  </div>
) : null;
