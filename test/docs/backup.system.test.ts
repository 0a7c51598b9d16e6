/** Runs the commands of docs/backup.md in order, with `--tls auto`. */
import assert from 'node:assert/strict';
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryFolder } from '../operator/node.ts';
import { lockholmFunction, runShell, shellBlocks } from '../support/documents.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';

/** Stops the previous server, starts one, and waits for it. */
const SERVE = `stop() { if [ -n "\${pid:-}" ]; then kill $pid; wait $pid; pid=; fi; }; trap stop EXIT
serve() {
  stop; : > out; '${process.execPath}' '${lockholmMain}' serve "$@" > out & pid=$!
  until grep -q serves out; do kill -0 $pid; sleep 0.1; done
}`;

test('set-up, drill, disaster and going back in time work, and keep the certificate authority', async (t) => {
  const { path: cwd, remove } = await temporaryFolder();
  t.after(remove);
  for (const name of ['seal', 'backups']) await mkdir(join(cwd, name), { mode: 0o700 });
  const page = shellBlocks('docs/backup.md')
    .join('WHEN=$(date -u +%FT%TZ)\n')
    .replaceAll('/mnt', cwd)
    .replace(/^lockholm (serve .*) &$/gm, '$1');
  const env = {
    ...programEnvironment,
    PATH: process.env.PATH ?? '',
    LOCKHOLM_LISTEN: '127.0.0.1:0',
    LOCKHOLM_TLS: 'auto',
  };
  const { code, stdout, stderr } = await runShell([lockholmFunction, SERVE, page].join('\n'), { cwd, env });
  assert.equal(code, 0, stderr);
  assert.match(stdout, /All accounts are resumed.*is resumed.*now begins at/s);
  for (const name of ['tls/ca.pem', 'tls/ca.key'])
    assert.deepEqual(await readFile(join(cwd, 'new', name)), await readFile(join(cwd, 'data', name)));
});
