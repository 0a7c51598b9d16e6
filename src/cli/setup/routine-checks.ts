/**
 * Generates the systemd units that check a server every week:
 * docs/deployment/production-setup.md#the-weekly-checks.
 *
 * The checks do not read the backup, because the server's background integrity check does that. They run no
 * restore drill either: it would use the server's own seal, and so would not test the offline copy of the
 * seal that a real restore needs. `doctor` reports when a drill is due.
 */

import { CHECKS, type Layout } from '../installation/layout.ts';
import { quoteForShell } from '../terminal/output.ts';
import type { Site } from './plan.ts';
import { unitCommand, unitText } from './service.ts';

/**
 * Matches the lines of the server's unit that define what it runs. The other lines define its user and its
 * sandbox.
 */
const SERVER_ONLY_LINES = /^(?:#|$|Type=|Exec|Restart|OOMPolicy=|Timeout|LimitNOFILE=|AmbientCapabilities=)/;

/**
 * Returns the unit that runs the checks. The checks read files that the API process can write, so they run
 * with only the server's permissions, and parse the audit log in the kernel's sandbox. `isAnotherNode` is for
 * an additional node of a high-availability cluster, where the checks expect no record of a restore drill.
 */
export function checkUnitText(site: Site, isAnotherNode = false): string {
  const lines = unitText(site).split('\n');
  const confinement = lines
    .slice(lines.indexOf('[Service]') + 1, lines.indexOf('[Install]'))
    .filter((line) => !SERVER_ONLY_LINES.test(line));
  return `[Unit]
Description=Lockholm's weekly checks
After=lockholm.service

[Service]
Type=oneshot
ExecStart=${unitCommand(site.layout, 'audit verify --confined --quiet')}
ExecStart=${unitCommand(site.layout, isAnotherNode ? 'doctor --another-node' : 'doctor')} $DOCTOR_OPTIONS
ExecStopPost=-${unitCommand(site.layout, 'admin heartbeat')}
EnvironmentFile=-${site.layout.checkVariables.replaceAll('%', '%%')}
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
