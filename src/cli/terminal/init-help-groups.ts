/** Groups the options of `lockholm init` by task in its help. */
import { type CommandUnknownOpts, Help, type Option } from 'commander';

/** The options of a single server under each heading, in the order of the help. */
const ORDINARY = {
  'General:': ['answers', 'dry-run', 'folder', 'heartbeat-url-file'],
  'Network and TLS:': ['public-url', 'tls-cert', 'tls-key'],
  'Data and seal:': ['data', 'seal', 'seal-needs', 'seal-command', 'recovery-folder'],
  'Backup:': ['backup', 'backup-endpoint', 'backup-credentials', 'allow-single-disk'],
  'Facts for the custody report:': ['jurisdiction', 'provider', 'provider-jurisdiction', 'root'],
  'Account and single sign-on (SSO):': [
    'account',
    'sign-in',
    'sign-in-client',
    'sign-in-ca',
    'issuer-key-hosts',
    'administrators',
    'groups-claim',
    'replace-trust',
    'sign-in-operator',
    'sign-in-jurisdiction',
    'profile',
  ],
};

/** All groups, including those that only `--help-all` lists. */
const GROUPS = {
  ...ORDINARY,
  'High availability:': [
    'store',
    'store-password-file',
    'store-size',
    'objects',
    'objects-endpoint',
    'objects-credentials',
    'another-node',
  ],
  'Key, HSM and volume hosts:': [
    'as',
    'server',
    'address',
    'machine',
    'key-file',
    'existing-seal',
    'zones',
    'recovery-key',
    'backup-folder',
    'backup-to-server',
  ],
  'Disaster recovery:': ['restore', 'at', 'new-backup', 'from', 'stolen', 'share', 'user', 'yes'],
};

/** The headings, in order. An option that is in no group appears under the default heading of Commander. */
export const INIT_HEADINGS = Object.keys(GROUPS);

export function groupOptions(options: readonly Option[]): void {
  for (const [heading, names] of Object.entries(GROUPS))
    for (const option of options) if (names.includes(option.name())) option.helpGroup(heading);
}

/** Limits `--help` to the options of a single server, and adds `--help-all` for the others. */
export function shortenHelp(command: CommandUnknownOpts): void {
  const complete = command.configureHelp();
  const isOrdinary = ({ helpGroupHeading: heading }: Option) => heading === undefined || heading in ORDINARY;
  command.configureHelp({
    ...complete,
    visibleOptions: (self) => new Help().visibleOptions(self).filter(isOrdinary),
  });
  command
    .option(
      '--help-all',
      'also list the options for high availability, hosts, restores and multi-party approval',
    )
    .on('option:help-all', () => command.configureHelp(complete).help());
}
