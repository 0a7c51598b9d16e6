/**
 * The transit engine of Vault, or of its fork OpenBao, in development mode: storage in memory, and no TLS.
 */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runToEnd } from '../harness/child.ts';
import type { Contender } from '../harness/contender.ts';
import type { Server } from '../harness/server.ts';

const TOKEN = 'bench';
const START_MS = 20_000;
let program = 'vault';

const auditFile = (folder: string): string => join(folder, 'audit.log');

export const vault: Contender = {
  name: 'vault-transit',
  about:
    'Vault or OpenBao (`vault` or `bao` in PATH): checks a token, writes an audit file without syncing it',
  install: () =>
    runToEnd(program, ['version']).catch(() => {
      program = 'bao';
      return runToEnd(program, ['version']);
    }),
  command(port, folder) {
    const args = [
      'server',
      '-dev',
      '-dev-no-store-token',
      `-dev-root-token-id=${TOKEN}`,
      `-dev-listen-address=127.0.0.1:${port}`,
    ];
    if (program === 'vault') return { program, args };
    // OpenBao refuses to add an audit device through its API without this setting.
    const config = join(folder, 'config.hcl');
    writeFileSync(config, 'unsafe_allow_api_audit_creation = true\n');
    return { program, args: [...args, `-config=${config}`] };
  },
  readyPath: '/v1/sys/health',
  credentials: undefined,
};

/** Adds an audit device and a key. Returns a request that encrypts `size` bytes, as HTTP/1.1. */
export async function prepareTransit({ port, folder }: Server, size: number): Promise<Buffer> {
  const deadline = performance.now() + START_MS;
  const post = async (path: string, input: object): Promise<void> => {
    const request = { method: 'POST', headers: { 'x-vault-token': TOKEN }, body: JSON.stringify(input) };
    const answer = await fetch(`http://127.0.0.1:${port}/v1/${path}`, request);
    const text = await answer.text();
    if (answer.ok) return;
    // The server is healthy shortly before it knows its token.
    if (performance.now() > deadline) throw new Error(`${path} answered ${answer.status}: ${text}`);
    await sleep(200).then(() => post(path, input));
  };
  await post('sys/audit/file', { type: 'file', options: { file_path: auditFile(folder) } });
  await post('sys/mounts/transit', { type: 'transit' });
  await post('transit/keys/bench', {});
  const body = JSON.stringify({ plaintext: randomBytes(size).toString('base64') });
  const headers = [
    `host: 127.0.0.1:${port}`,
    `x-vault-token: ${TOKEN}`,
    'content-type: application/json',
    `content-length: ${body.length}`,
  ];
  return Buffer.from(['POST /v1/transit/encrypt/bench HTTP/1.1', ...headers, '', body].join('\r\n'));
}
