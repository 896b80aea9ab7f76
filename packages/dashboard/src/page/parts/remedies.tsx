import { commandLine } from '../format/commands.js';
import { Remedy } from './text.js';

// Items for a `<ul class="remedies">`, shared by the node and service pages.

/** Suggested commands for a node that has failed or shut down. */
export function MissingNodeRemedies({ node }: { node: string }) {
  return (
    <>
      <Remedy command="systemctl status tserf">
        Check that {node} is powered on and reachable, then run this on {node}:
      </Remedy>
      <Remedy command={commandLine('maintenance', ['-for=1h'], node)}>
        If the downtime is planned, silence its alerts:
      </Remedy>
      <Remedy command={commandLine('retire', [], node)}>
        If it is not coming back, remove it:
      </Remedy>
    </>
  );
}

export function MaintenanceEnd({ node }: { node: string }) {
  return (
    <Remedy command={commandLine('maintenance end', [], node)}>
      When the work on {node} is done, put it back into service:
    </Remedy>
  );
}
