/**
 * Checks that keys cannot be written to unencrypted swap: docs/deployment/production-setup.md#swap.
 *
 * For a running server or host, the check reads the limit that the kernel enforces, and not the unit file,
 * because systemd ignores `MemorySwapMax` on a system with cgroup v1.
 */
import { describeMachine } from '../../client/key-host-client.ts';
import { quoteForShell } from '../../terminal/output.ts';
import { type Finding, PASSED, problem, skipped } from '../check.ts';
import type { DoctorContext } from '../examine.ts';
import { showUnit, systemctl } from './operation.ts';
import { findUnencryptedSwap, readSwapLimit } from './swap-state.ts';

/** Runs the check. `root` is the folder that contains `proc` and `sys`. */
export async function checkSwap(doctorContext: DoctorContext, root = '/'): Promise<Finding> {
  const devices = findUnencryptedSwap(root);
  if (devices === undefined) return skipped('Only Linux reports its swap devices.');
  if (devices.length === 0) return PASSED;
  const swap = `swap that is not known to be encrypted (${devices.join(', ')})`;
  const guide = 'docs/deployment/production-setup.md#swap';
  const unit = showUnit(doctorContext);
  const setLimit = problem(
    `The service can write keys to ${swap}. Disable swap for the service, and then erase the old swap (${guide}):`,
    systemctl(doctorContext, 'set-property lockholm MemorySwapMax=0'),
  );
  const needsLimit = Boolean(unit.UnitFileState) && unit.MemorySwapMax !== '0';
  if (doctorContext.status === undefined && !doctorContext.outage?.isRunning)
    return needsLimit ? setLimit : skipped(`This machine has ${swap}. Run doctor again while Lockholm runs.`);

  // Fall back to systemd's process ID, because a sealed server does not report its own.
  const pid = (await findReportedPid(doctorContext)) ?? Number(unit.MainPID ?? 0);
  const limit = pid === 0 ? undefined : readSwapLimit(root, pid);
  if (limit === 'disabled') return PASSED;
  if (limit === 'still-swapped')
    return problem(
      `Memory from before swap was disabled is still in ${swap}. Move it back, and then erase the old swap (${guide}):`,
      `swapoff ${devices.map(quoteForShell).join(' ')}`,
      'still-swapped',
    );
  if (limit === 'allowed' && needsLimit && unit.MainPID === String(pid)) return setLimit;
  return problem(
    `Keys can be written to ${swap}, and no swap limit was found for the running process. Set a limit, encrypt swap (${guide}), or turn swap off here and in /etc/fstab:`,
    `swapoff ${devices.map(quoteForShell).join(' ')}`,
  );
}

async function findReportedPid({ kind, status, settings }: DoctorContext): Promise<number | undefined> {
  return kind === undefined ? status?.ProcessId : (await describeMachine(settings.data)).ProcessId;
}
