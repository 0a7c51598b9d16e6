/**
 * The stock Python clients that tests run (boto3, the `aws` command, the AWS Encryption SDK), in
 * test/.cache/venv. Installed again only when test/requirements.txt changes.
 */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { Failure, inRoot, main } from '../bootstrap/project.mjs';
import { ensureVenv } from './python-venv.ts';

const clients = inRoot('test', '.cache', 'venv');

const ensureTestClients = async () => {
  await ensureVenv(clients, inRoot('test', 'requirements.txt'));
  for (const [name, program] of Object.entries(served)) writeScript(name, program);
};

/**
 * Maps wrapper scripts to programs that tests run in a long-lived server, because loading dominates their run
 * time.
 */
const served = { aws: 'aws', 'served-python': 'python' };

const writeScript = (name: string, program: string) => {
  const script = `#!/bin/sh
folder=$(dirname "$0")
exec "$folder/python" -I -S "$folder/../../../support/python/client.py" ${program} "$@"
`;
  writeFileSync(`${clients}/bin/${name}`, script, { mode: 0o755 });
};

/**
 * Installs the clients, runs `body` while their servers are running, and returns its result. If they cannot
 * be installed, `body` still runs, and the tests that need them report it (test/support/programs.ts).
 */
export const withTestClients = async <T>(body: () => Promise<T>): Promise<T> => {
  try {
    await ensureTestClients();
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    console.error(error.message);
    return body();
  }
  const server = inRoot('test', 'support', 'python', 'server.py');
  const servers = Object.values(served).map((program) =>
    spawn(`${clients}/bin/python`, [server, program], { stdio: ['pipe', 'inherit', 'inherit'] }),
  );
  try {
    return await body();
  } finally {
    for (const { stdin } of servers) stdin.end();
  }
};

if (import.meta.main) await main(ensureTestClients);
