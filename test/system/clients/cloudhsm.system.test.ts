import { after, before, test } from 'node:test';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { runPythonSuite } from './python-suite.ts';

await fileNeedsOneServer('deletes an HSM by an address of its own');
// Subjects: src/cloudhsm/ src/keys/hsm/ test/system/clients/cloudhsm_life.py
await requirePrograms('python-clients', 'openssl');

let server: TestServer;
before(async () => {
  server = await startServer();
});
after(() => server.stop());

test('an HSM cluster with boto3', () => runPythonSuite('cloudhsm_life', server, 2));
