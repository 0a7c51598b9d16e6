/**
 * litewitness, and a verifier made of Go's sumdb packages. The test file must first require
 * `witnessPrograms`.
 */

import { execFile, spawn } from 'node:child_process';
import { generateKeyPairSync, sign } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import type { Witness } from '../../src/audit-verifier/log/witnesses.ts';
import { parseNote, signatureLine, verifierKey } from '../../src/base/tlog/note.ts';
import { openStoredLog } from '../../src/cli/commands/audit/stored-log.ts';
import { freeAddress } from './free-address.ts';
import { waitFor } from './polling.ts';
import { findProgram } from './programs.ts';

const run = promisify(execFile);

export const witnessPrograms = [
  'go',
  'litewitness',
  'witnessctl',
  'ssh-keygen',
  'ssh-agent',
  'ssh-add',
] as const;

export interface TestWitness extends Witness {
  /** Makes it accept the log with this verifier key. */
  addLog(key: string): Promise<void>;
  stop(): Promise<void>;
}

export async function startWitness(name = 'witness.example'): Promise<TestWitness> {
  const cwd = mkdtempSync(join(tmpdir(), 'lockholm-witness-'));
  const socket = join(cwd, 'agent');
  await run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', 'key'], { cwd });
  const [, fingerprint = ''] = (await run('ssh-keygen', ['-l', '-f', 'key'], { cwd })).stdout.split(' ');
  const agent = spawn('ssh-agent', ['-D', '-a', socket], { stdio: ['ignore', 'pipe', 'ignore'] });
  await waitFor('the socket of the SSH agent', () => existsSync(socket));
  await run('ssh-add', ['key'], { cwd, env: { ...process.env, SSH_AUTH_SOCK: socket } });
  const address = await freeAddress();
  const args = ['-name', name, '-key', fingerprint, '-ssh-agent', socket, '-listen', address];
  const witness = spawn('litewitness', args, { cwd, stdio: ['ignore', 'ignore', 'pipe'] });
  const exits = [agent, witness].map((child) => once(child, 'exit'));
  let log = '';
  witness.stderr.on('data', (chunk) => {
    log += chunk;
  });
  const url = `http://${address}`;
  await waitFor('litewitness to answer', async () => {
    if (witness.exitCode !== null) throw new Error(`litewitness has ended:\n${log}`);
    return log.includes('listening') && (await fetch(url).catch(() => undefined))?.ok;
  });
  return {
    key: /vkey="?([^\s"]+)/.exec(log)?.[1] ?? '',
    url,
    async addLog(key) {
      const origin = ['-origin', key.slice(0, key.indexOf('+'))];
      await run('witnessctl', ['add-log', ...origin], { cwd });
      await run('witnessctl', ['add-key', ...origin, '-key', key], { cwd });
    },
    async stop() {
      for (const child of [agent, witness]) child.kill();
      await Promise.all(exits);
      rmSync(cwd, { recursive: true, force: true });
    },
  };
}

/**
 * A witness that cosigns anything, like one that the operator runs, until its `status` is changed. It needs
 * no program.
 */
export async function startCarelessWitness() {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const key = verifierKey(
    'witness',
    'witness.test',
    publicKey.export({ format: 'der', type: 'spki' }).subarray(-32),
  );
  const server = createServer(async (request, response) => {
    const body = await text(request);
    const note = parseNote(body.slice(body.indexOf('\n\n') + 2));
    const seconds = Math.floor(Date.now() / 1000);
    const time = Buffer.alloc(8);
    time.writeBigUInt64BE(BigInt(seconds));
    const signature = sign(null, Buffer.from(`cosignature/v1\ntime ${seconds}\n${note.text}`), privateKey);
    response.writeHead(witness.status).end(signatureLine(key, Buffer.concat([time, signature])));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const witness = { key: key.text, url, status: 200, stop: () => server.close().closeAllConnections() };
  return witness;
}

/**
 * Checks the log of a data folder, and that it extends the signed note `old`. Resolves with its size. Go
 * caches the build.
 */
export async function verifyWithGo(data: string, key: string, old?: string): Promise<number> {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-tlog-'));
  try {
    using log = await openStoredLog(data);
    writeFileSync(join(folder, 'checkpoint'), log.record?.checkpoint?.note ?? '');
    const envelopes = await Array.fromAsync(log.read(0), ({ envelope }) => `${Buffer.from(envelope)}\n`);
    writeFileSync(join(folder, 'envelopes'), envelopes.join(''));
    for (const level of [0, 1, 2])
      for (let index = 0; index * 256 ** (level + 1) < envelopes.length; index += 1)
        writeFileSync(join(folder, `${level}-${index}`), (await log.readTile(level, index)) ?? '');
    const cwd = join(import.meta.dirname, 'tlog-verifier');
    return Number(
      (await run(findProgram('go') ?? 'go', ['run', '.', folder, key, ...(old ? [old] : [])], { cwd }))
        .stdout,
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
}
