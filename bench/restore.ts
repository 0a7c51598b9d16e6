/**
 * Makes calls of Encrypt with a backup on, and reports their bytes in the log and in the repository, and the
 * time to restore them. It runs on Linux. Usage: npm run bench -- restore [--calls N]
 */
import { readdirSync, statSync } from 'node:fs';
import { Agent } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { lockholm } from '../test/support/command-line.ts';
import { startProcess } from '../test/support/server.ts';
import { createTemporaryFolder } from '../tools/bootstrap/temporary-folder.ts';
import { credentialsIn } from './contenders/lockholm.ts';
import { cpuSeconds } from './harness/cpu.ts';
import { call, type Input, textIn } from './harness/requests.ts';

const CONNECTIONS = 64;
const { values } = parseArgs({ options: { calls: { type: 'string', default: '1000000' } } });
const calls = Number(values.calls);
using folder = createTemporaryFolder(join(tmpdir(), 'lockholm-restore-'));
const data = join(folder.path, 'data');
const repository = join(folder.path, 'repository');
const restored = join(folder.path, 'restored');

async function run(...args: string[]): Promise<void> {
  const { code, stderr } = await lockholm(args);
  if (code !== 0) throw new Error(stderr);
}

async function timed<T>(what: string, work: () => Promise<T>): Promise<T> {
  const [began, cpu] = [performance.now(), cpuSeconds(process.pid) ?? 0];
  const result = await work();
  const seconds = (performance.now() - began) / 1000;
  console.log(`${what}: ${seconds.toFixed(1)} s, ${((cpuSeconds(process.pid) ?? 0) - cpu).toFixed(1)} CPU s`);
  return result;
}

function bytesPerCall(path: string, ending = ''): number {
  const files = readdirSync(path, { recursive: true, withFileTypes: true });
  const sizes = files
    .filter((file) => file.isFile() && file.name.endsWith(ending))
    .map((file) => statSync(join(file.parentPath, file.name)).size);
  return Math.round(sizes.reduce((sum, size) => sum + size, 0) / calls);
}

await run('backup', 'init', repository);
const server = await startProcess({ data, args: ['--backup', repository] });
const agent = new Agent({ keepAlive: true });
try {
  const target = { port: Number(new URL(server.endpoint).port), credentials: credentialsIn(data), agent };
  const KeyId = textIn(((await call(target, 'CreateKey', {})).KeyMetadata as Input).KeyId);
  let left = calls;
  const connection = async () => {
    while (left-- > 0) await call(target, 'Encrypt', { KeyId, Plaintext: 'AAAA' });
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, connection));
} finally {
  agent.destroy();
  await server.stop();
}
const inLog = bytesPerCall(join(data, 'journal'), '.blocks');
console.log(`bytes for each call: ${inLog} in the log, ${bytesPerCall(repository)} in the repository`);
await timed('restore', () => run('backup', 'restore', repository, '--data', restored));
const args = ['--seal', join(data, 'seal')];
await (await timed('first start', () => startProcess({ data: restored, args }))).stop();
