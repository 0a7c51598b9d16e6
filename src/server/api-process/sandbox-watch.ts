/**
 * Restarts the API process when its sandbox no longer covers the paths in its settings.
 *
 * The sandbox uses Linux's Landlock, whose rules are bound to inodes, and can never be widened. So they miss
 * a disk that is mounted or remounted later, a folder that is replaced, and a folder that a reload adds. When
 * the sandbox refuses such a path, the process exits, and the supervisor starts a new one with fresh rules.
 */
import type { Log } from '@lockholm/base/log';
import { ownConfinement } from '@lockholm/base/processes/confined';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { findRefusedNeeds } from '@lockholm/operator/sandbox';
import type { LiveSettings } from '@lockholm/settings/live';

const POLL_MS = 2000;

/** Calls `restart` once if fresh rules would help. Returns a function that ends the watch. */
export function watchSandbox(live: LiveSettings, log: Log, restart: () => void): () => void {
  if (ownConfinement === undefined) return () => undefined;
  // `abi` is the kernel's Landlock version. `refused` lists the paths that were already inaccessible when the
  // sandbox was set up, for which a restart would not help.
  const { abi, refused } = ownConfinement;
  if (abi === 0) {
    log.warn(
      'the API process has no sandbox, because this system offers no Landlock: docs/deployment/sandbox.md',
    );
    return () => undefined;
  }
  let isWatching = true;
  const stopPolling = repeat(POLL_MS, async () => {
    const need = (await findRefusedNeeds(live.current)).find(({ path }) => !refused.includes(path));
    if (need === undefined || !isWatching) return;
    stop();
    const { setting, path } = need;
    log.warn('the API process restarts, because its sandbox does not cover the path of a setting yet', {
      setting,
      path,
    });
    restart();
  });
  function stop(): void {
    isWatching = false;
    stopPolling();
  }
  return stop;
}
