/** The advice of docs/operations/troubleshooting.md for a Go program that has its own HTTP client. */
// Subjects: src/operator/accounts/ test/support/go-client/
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { promisify } from 'node:util';
import { read } from '../../architecture/source.ts';
import { blockWith, runShell } from '../../support/documents.ts';
import { findProgram, requirePrograms } from '../../support/programs.ts';
import { startProcess } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

await requirePrograms('bash', 'go');

const GUIDE = 'docs/operations/troubleshooting.md';
const folder = await temporaryFolder();
after(folder.remove);
const program = join(folder.path, 'go-client');
await promisify(execFile)(findProgram('go') ?? 'go', ['build', '-buildvcs=false', '-o', program], {
  cwd: join(import.meta.dirname, '../../support/go-client'),
});

for (const [name, args] of [
  ['a trial server', []],
  ['a server with its own CA', ['--tls', 'auto']],
] as const)
  test(`the program refuses the profile of ${name}, and works with the guide's commands`, async (t) => {
    const server = await startProcess({ args });
    t.after(server.stop);
    const cwd = dirname(server.data);
    const env = {
      PATH: '/usr/bin:/bin',
      HOME: cwd,
      AWS_CONFIG_FILE: server.configFile,
      AWS_SHARED_CREDENTIALS_FILE: server.credentialsFile,
      AWS_EC2_METADATA_DISABLED: 'true',
    };
    const [symptom] = /has no \w+/.exec((await runShell(program, { cwd, env })).stderr) ?? assert.fail();
    assert.ok(read(GUIDE).includes(`\`${symptom}\``), symptom);

    const advice = blockWith(GUIDE, 'PROGRAM').replace('PROGRAM', program);
    // Only a server with TLS needs its CA.
    const script =
      args.length > 0 ? `cp data/tls/ca.pem .\n${advice}` : advice.replace(/SSL_CERT_FILE=\S+/, '');
    const { code, stdout, stderr } = await runShell(script, { cwd, env });
    assert.equal(code, 0, stderr);
    assert.match(stdout, /^arn:aws:iam::\d{12}:/);
  });
