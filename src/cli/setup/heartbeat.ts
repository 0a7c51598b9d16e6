/**
 * Asks for the heartbeat URL of a new server: docs/operations/heartbeat.md. The URL is a secret, so unlike
 * the other answers it has no flag, is not echoed, and goes into a file of its own.
 */

import { existsSync } from 'node:fs';
import { toHeartbeatUrl } from '@lockholm/operator/monitoring/heartbeat-url';
import type { Layout } from '../installation/layout.ts';
import { askHidden, type Terminal } from '../terminal/prompt.ts';
import { findMissingAnswers } from './answers.ts';
import type { Site } from './plan.ts';
import type { Answers } from './questions.ts';
import { findServiceUser } from './service.ts';
import { ensureFile, makePrivate, PRIVATE, type Step } from './steps.ts';

const QUESTION =
  'To be notified of trouble, paste a heartbeat URL of Healthchecks or Uptime Kuma. It is not shown [none]: ';

/**
 * Returns the URL that the user has typed. It asks only if `given` has left the other questions to be asked,
 * and no earlier run has written the configuration file.
 */
export async function askForHeartbeatUrl(
  given: Answers,
  layout: Layout,
  terminal: Terminal,
): Promise<URL | undefined> {
  if ('heartbeat-url-file' in given || existsSync(layout.settings) || findMissingAnswers(given).length === 0)
    return undefined;
  const parse = (typed: string) => (typed.trim() === '' ? undefined : toHeartbeatUrl(typed));
  return askHidden(QUESTION, 'Give --heartbeat-url-file.', parse, terminal);
}

/** Returns the step that saves the URL in a file, which the service can read but not change. */
export function heartbeatStep(site: Site, url: URL): Step {
  const { heartbeatUrl: path } = site.layout;
  const save = async (): Promise<void> => {
    await ensureFile(path, `${url.href}\n`, PRIVATE);
    const user = findServiceUser(site);
    if (user !== undefined) await makePrivate(path, 0o640, { ...user, uid: 0 });
  };
  return ['heartbeat', path, save];
}
