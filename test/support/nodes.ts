/**
 * Several nodes on one PostgreSQL database. The test file must first call
 * `await requirePrograms('postgres')`.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { createSealFile } from '../../src/keys/seal/file/file.ts';
import { type ServerOptions, startProcess, type TestServer } from './server.ts';

export const STORE_SIZE = '--store-size=1024GiB';
/** For tests that wait until calls fail without the database. */
export const SHORT_WAIT = '--store-wait=5';

export interface TestNodes {
  /** The nodes in the order in which they were added. They have no files for AWS clients. */
  readonly nodes: readonly TestServer[];
  readonly seal: string;
  /** A root access key of the first account. */
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
  /** Starts another node. Its `args` come after the common ones, so they can name another `--store`. */
  add(options?: ServerOptions): Promise<TestServer>;
  /** Stops every node. */
  stop(): Promise<void>;
}

/** Starts `count` nodes at the same time on a new database: `await postgres.createDatabase()`. */
export async function startNodes(url: string, count: number, common: ServerOptions = {}): Promise<TestNodes> {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-nodes-'));
  const seal = join(folder, 'seal');
  createSealFile(seal);
  const nodes: TestServer[] = [];
  const add = async (options: ServerOptions = {}) => {
    const args = [
      '--store',
      url,
      STORE_SIZE,
      '--seal',
      seal,
      ...(common.args ?? []),
      ...(options.args ?? []),
    ];
    const node = await startProcess({ ...common, ...options, args });
    nodes.push(node);
    return node;
  };
  const stop = async () => {
    await Promise.all(nodes.map((node) => node.stop()));
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    const starts = Array.from({ length: count }, () => add());
    await Promise.allSettled(starts);
    const [first] = await Promise.all(starts);
    return { nodes, seal, credentials: await createRootKey(first?.data ?? ''), add, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Creates a root access key of the first account, over the operator's socket in `data`. */
export async function createRootKey(data: string): Promise<TestNodes['credentials']> {
  const { AccessKey } = await callUnchecked<{ AccessKey: Record<'AccessKeyId' | 'SecretAccessKey', string> }>(
    data,
    'CreateAccessKey',
    { AccountId: '000000000000' },
  );
  return { accessKeyId: AccessKey.AccessKeyId, secretAccessKey: AccessKey.SecretAccessKey };
}
