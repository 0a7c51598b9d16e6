import { after, before, test } from 'node:test';
import { requirePrograms } from '../../support/programs.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { runPythonSuite } from './python-suite.ts';

// Subjects: src/kms/ src/iam/ src/iam/sts/
// Subjects: src/platform/api/ src/platform/auth/ test/system/clients/boto3_
await requirePrograms('python-clients');

let server: TestServer;
before(async () => {
  server = await startServer();
});
after(() => server.stop());

test('boto3 takes a key through its whole life cycle', () => runPythonSuite('boto3_life', server, 19));
