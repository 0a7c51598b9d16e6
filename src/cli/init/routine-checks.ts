/**
 * The units that check a server every week: docs/deployment/production-setup.md#the-weekly-checks.
 *
 * They do not read the backup, because the scrub does. Nor do they run a drill: it would use the server's own
 * seal, and only a drill with the copy in the safe proves anything about that copy. `doctor` says when one is
 * due.
 */
import { quoteForShell } from '../output.ts';
import { CHECKS, type Layout } from './layout.ts';
import type { Site } from './plan.ts';
import { unitCommand, unitText } from './service.ts';

/** These lines of the server's unit say what it runs. The others give its user and its sandbox. */
const OF_SERVER = /^(?:#|$|Type=|Exec|Restart|Timeout|LimitNOFILE=|AmbientCapabilities=)/;

/**
 * Returns the service. It reads files that the front can write, so it has only the rights of the server, and
 * parses the log in the kernel's sandbox. With `isAnotherNode`, it expects no record of a drill.
 */
export function checkUnitText(site: Site, isAnotherNode = false): string {
  const lines = unitText(site).split('\n');
  const confinement = lines
    .slice(lines.indexOf('[Service]') + 1, lines.indexOf('[Install]'))
    .filter((line) => !OF_SERVER.test(line));
  return `[Unit]
Description=Lockholm's weekly checks
After=lockholm.service

[Service]
Type=oneshot
ExecStart=${unitCommand(site.layout, 'audit verify --confined --quiet')}
ExecStart=${unitCommand(site.layout, isAnotherNode ? 'doctor --another-node' : 'doctor')} $DOCTOR_OPTIONS
Nice=10
${confinement.join('\n')}
`;
}

export const checkTimerText = `[Unit]
Description=Run Lockholm's checks every week

[Timer]
OnCalendar=weekly
RandomizedDelaySec=6h
Persistent=true

[Install]
WantedBy=timers.target
`;

/** Returns the command that starts the timer, now and at every boot. */
export const enableChecksLine = ({ isSystem, checkUnit, checkTimer }: Layout): string =>
  isSystem
    ? `systemctl enable --now ${CHECKS}.timer`
    : `systemctl --user link ${quoteForShell(checkUnit)} && systemctl --user enable --now ${quoteForShell(checkTimer)}`;
