/** Setup shared by the groups that need an HSM cluster. */
import { join } from 'node:path';
import { userRoles } from '../../src/keys/hsm/protocol/values.ts';
import { HsmUser } from '../../test/support/cloudhsm.ts';
import { lockholm } from '../contenders/lockholm.ts';
import type { Server } from '../harness/server.ts';
import type { Workbench } from '../harness/workbench.ts';

export const CRYPTO_USER_ROLE = userRoles.indexOf('crypto-user');

/** Starts Lockholm and returns it with a client that can create clusters. The workbench closes both. */
export const startWithHsmUser = async (
  bench: Workbench,
  flags: readonly string[] = [],
): Promise<{ readonly server: Server; readonly user: HsmUser }> => {
  const server = await bench.start({
    ...lockholm,
    command(...given) {
      const { program, args } = lockholm.command(...given);
      return { program, args: [...args, ...flags] };
    },
  });
  const user = new HsmUser({
    endpoint: `http://127.0.0.1:${server.port}`,
    data: server.folder,
    credentialsFile: join(server.folder, 'credentials'),
    configFile: join(server.folder, 'config'),
  });
  bench.closing(() => user.close());
  return { server, user };
};
