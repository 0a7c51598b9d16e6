/** Runs docs/kms/cloudhsm-clusters.md and the scripts of examples/hsm on one cluster. */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { lockholmFunction, runShell, shellBlocks } from '../../support/documents.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { clientEnvironment, root } from '../clients/environment.ts';

// Subjects: src/keys/hsm/ src/cli/commands/hsm src/cloudhsm/ examples/hsm/
await requirePrograms('python-clients', 'bash', 'openssl');

/** Each script runs in its own shell, without the variables of the others. */
const example = (name: string): string => `bash '${root}/examples/hsm/${name}.sh'`;
const onCluster = (script: string): string => `(source '${root}/examples/hsm/common.sh'\n${script})`;
/** On the server's machine, `--cluster-id` finds all HSMs. */
const LOOKED_UP = '(unset LOCKHOLM_HSM; lockholm hsm info --cluster-id "$CLUSTER" | sed "s/^/found: /")';
/** These commands continue with the keys of wrap-keys.sh. */
const TRUSTED_WRAP = `
export LOCKHOLM_HSM_USER=alice LOCKHOLM_HSM_PASSWORD="$(cat alice-password.txt)"
wrap() { lockholm hsm key wrap aes-zero-pad --payload-filter "attr.label=$1" --wrapping-filter "attr.label=$2" --path "$1.$2"; }
trust() {
  lockholm hsm key set-attribute --filter "attr.label=$1" --name trusted --value true --user admin --password-file admin-password.txt
}
wrap ledger envelope || wrap ledger-restored safe || lockholm hsm key list --filter attr.label=safe
lockholm hsm key generate-symmetric aes --label again --usage wrap --unwrap-template extractable=true wrap-with-trusted=true
trust again
wrap ledger again
lockholm hsm key unwrap aes-zero-pad --filter attr.label=again --data-path ledger.again --label back
wrap back safe
lockholm hsm key generate-symmetric aes --label leaky --usage wrap --unwrap-template extractable=true
trust leaky`;
/** export-to-kms.sh begins with a cluster of one HSM, which no key store uses. */
const ONE_HSM = `
lockholm key-store disconnect payroll --json
aws cloudhsmv2 delete-hsm --cluster-id "$CLUSTER" --hsm-id "$(cluster "Hsms[?AvailabilityZone=='us-east-1b']|[0].HsmId")"
until [ "$(cluster 'length(Hsms)')" = 1 ]; do sleep 0.5; done`;
const NEXT_PAGE = '=== next page ===';
/** Without a timeout, a script would hang if the state that it waits for never came. */
const SCRIPT = { timeout: 600_000 };

let server: TestServer;
let folder: string;
let pages: readonly string[];
let errors: string;

before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockholm-hsm-page-'));
  server = await startServer();
  const script = [
    lockholmFunction,
    'export -f lockholm',
    example('create-cluster'),
    example('renew-certificate'),
    // The page relies on the saved profile. A reader would type this password.
    '(export LOCKHOLM_HSM_PASSWORD="$(cat admin-password.txt)"',
    // The scripts above take the place of `key-store create`, which test/cli/tasks.system.test.ts runs.
    ...shellBlocks('docs/kms/cloudhsm-clusters.md').filter((block) => !block.includes('key-store create')),
    ')',
    example('wrap-keys'),
    example('add-hsm'),
    onCluster(LOOKED_UP),
    onCluster(TRUSTED_WRAP),
    `echo '${NEXT_PAGE}'`,
    example('key-store'),
    onCluster(ONE_HSM),
    `echo '${NEXT_PAGE}'`,
    example('export-to-kms'),
  ];
  const { code, stdout, stderr } = await runShell(script.join('\n'), {
    cwd: folder,
    env: { ...clientEnvironment(server), AWS_DEFAULT_OUTPUT: 'json', LOCKHOLM_DATA: server.data },
  });
  assert.equal(code, 0, `${stdout}\n${stderr}`);
  pages = stdout.split(NEXT_PAGE);
  errors = stderr;
}, SCRIPT);
after(async () => {
  await server.stop();
  await rm(folder, { recursive: true, force: true });
});

test('a cluster is made, activated and used as the page says', async () => {
  const [shown = ''] = pages;
  assert.match(errors, /self-signature verify OK/);
  assert.match(shown, /"State": "INITIALIZE_IN_PROGRESS"/);
  assert.match(shown, /0 s:CN = hsm-\w+, O = cluster-\w+, OU = active/);
  assert.match(shown, /state +initialized\n[\s\S]*proven +yes, by the trust anchor/);
  assert.match(shown, /^attack at dawnKEY +LABEL/m, 'decrypted in the HSM');
  assert.match(shown, /type +export\n/);
  assert.match(shown, /state +joining\n[\s\S]*proven +NO/);
  assert.equal([...shown.matchAll(/^hsm-\w+ +yes +/gm)].length, 2, 'both members are online');
  assert.equal([...shown.matchAll(/^found: state +active$/gm)].length, 2, 'found through the server');
  assert.match(shown, /GENERATE_KEY +ok +alice/);
  assert.match(shown, /entries, 1 to \d+, follow each other and are signed by the HSM/);
  assert.match(await readFile(join(folder, 'unlock-code.txt'), 'utf8'), /^(?:\w{4}-){6}\w{4}\n$/);
  assert.match(await readFile(join(folder, 'shown.txt'), 'utf8'), /1 s:CN = cluster-\w+/);
});

test('the commands guide a backup under a trusted key', () => {
  const [shown = ''] = pages;
  assert.match(errors, /To mark the wrapping key: lockholm hsm key set-attribute .* --name trusted/);
  assert.match(errors, /not extractable\. The unwrap template of/);
  assert.match(errors, /^Its unwrap template: .*extractable=false/m);
  assert.equal([...errors.matchAll(/each of its users can read/g)].length, 1, 'only leaky draws a warning');
  assert.match(shown, / safe +wrap,trusted /);
  assert.match(shown, /Wrapped into back\.safe/);
});

test('a key store is made, used, disconnected and connected with the aws command', async () => {
  const [, shown = ''] = pages;
  assert.match(shown, /^AWS_CLOUDHSM\tcks-[0-9a-f]{17}\tEnabled$/m);
  assert.match(shown, /GENERATE_KEY +ok +kmsuser/);
  assert.match(errors, /An error occurred \(KMSInvalidStateException\)[^\n]* is unavailable\./);
  assert.match(shown, /^Unavailable$/m);
  assert.ok(shown.split('attack at dawn').length >= 3, 'decrypted before the disconnect and after');
  assert.ok(!(await readFile(join(folder, 'sealed'))).includes('attack'));
});

test('a key is imported from an HSM into KMS, and again from its backup', () => {
  const [, , shown = ''] = pages;
  assert.equal([...shown.matchAll(/attack at dawn/g)].length, 2, 'decrypted before, and after the restore');
  assert.equal([...shown.matchAll(/^on record +for imports of account 000000000000$/gm)].length, 2);
  assert.match(shown, /^backup-\w+\tREADY$/m);
  assert.match(shown, /^PendingImport$/m);
  assert.equal([...shown.matchAll(/alice +RSA_AES_KEY_WRAP_SHA_256 /g)].length, 2, 'both receipts came back');
  assert.match(shown, /: key exported from CloudHSM to KMS, enabled$/m);
});
