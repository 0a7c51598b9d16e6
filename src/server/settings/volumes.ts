/**
 * Defines the settings that specify where EBS volumes are stored and served, one `row` each. Those with
 * `isFormer` are now written as part of the setting `machines`. `ifOutdated` is the effect of an old value on
 * a restore.
 */
import { join } from 'node:path';
import { type ListenAddress, listenAddress, path } from './parsers.ts';
import { row, type SettingRow } from './row.ts';
import type { Settings } from './values.ts';

export const volumeRows: readonly SettingRow[] = [
  row('volumeListen', {
    takes: '<host:port>',
    description: 'the listen address for NBD connections to attached volumes, which always use TLS',
    default: '',
    defaultText: 'port 10809 on the host of --listen',
    parse: (raw, folder) => (raw === '' ? null : listenAddress(raw, folder)),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('volumeHost', {
    takes: '<host:port>',
    description: 'the address of the volume host, which stores the volumes of a high-availability deployment',
    default: '',
    defaultText: 'none',
    parse: (raw, folder) => (raw === '' ? null : listenAddress(raw, folder)),
    // A change needs multi-party approval, because that machine gets the data keys of volumes.
    needsApproval: true,
    isShared: false,
    ifOutdated: 'fails',
    isFormer: true,
  }),
  row('volumeHostKey', {
    takes: '<file>',
    description: 'the pre-shared key of the volume host',
    default: (data) => join(data, 'volume-host-key'),
    defaultText: '<data>/volume-host-key',
    parse: path,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
    isFormer: true,
  }),
];

/** Returns an error message if a volume host is set without a PostgreSQL database (`store`). */
export const volumeProblems = ({ volumeHost, store }: Settings): readonly string[] =>
  volumeHost !== null && store === null
    ? ['volume-host needs store: a single server keeps its volumes in its data folder']
    : [];

/** IANA's port for NBD. */
const NBD_PORT = 10_809;

/**
 * Returns the address for NBD clients. If the API listens on port 0, other servers may be running on this
 * machine, so the volumes take any free port too.
 */
export function volumeAddress({ volumeListen, listen }: Settings): ListenAddress {
  return volumeListen ?? { host: listen.host, port: listen.port === 0 ? 0 : NBD_PORT };
}
