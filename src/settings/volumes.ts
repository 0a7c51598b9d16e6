/** Checks and combines the settings that specify where EBS volumes are stored and served. */
import type { ListenAddress } from './parsers.ts';
import type { Settings } from './table.ts';

/** Returns an error message if a volume host is set without a PostgreSQL database (`store`). */
export const volumeProblems = ({ volumeHost, store }: Settings): readonly string[] =>
  volumeHost !== null && store === null
    ? ['a volume-host in machines needs store: a single server keeps its volumes in its data folder']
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
