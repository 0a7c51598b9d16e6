/** Declares the setting of the heartbeat: docs/operations/heartbeat.md. */
import { optionalPath, type PathParser } from '../parsers.ts';
import { NotAllowed } from '../problems.ts';
import { withPaths } from '../row.ts';

const fileOfUrl: PathParser<string | null> = (raw, folder) => {
  if (String(raw).includes('://'))
    throw new NotAllowed('the URL is a secret, so write it to a file, and name that file');
  return optionalPath(raw, folder);
};

export const heartbeatRows = {
  /**
   * The URL has a file of its own, because the configuration file is copied to other nodes and to the
   * recovery folder. A machine that got the URL that way would hide the silence of this one.
   */
  heartbeatUrlFile: withPaths({
    takes: '<file>',
    description:
      'a file with a URL of Healthchecks or Uptime Kuma, which is called regularly while no problem is critical; see docs/operations/heartbeat.md',
    default: '',
    defaultText: 'none',
    parse: fileOfUrl,
    isSecret: true,
    access: { file: (path) => [path] },
    monitored: 'none',
    secret: { harmless: 'It only lets its holder report this machine as healthy or failed.' },
    recoveryFiles: 'none',
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'harmless' },
  }),
};
