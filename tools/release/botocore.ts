/**
 * Compares Lockholm's APIs with the newest botocore, which it downloads with pip. It fails if the gaps differ
 * from the reviewed ones in botocore-gaps.json. With `--accept`, it rewrites that file instead.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { assertDefined } from '../../src/base/ids.ts';
import { operationTable } from '../../src/s3/operations/index.ts';
import { refusedSettings } from '../../src/s3/operations/refused-settings.ts';
import { services } from '../../src/service-registry/index.ts';
import { readArguments } from '../bootstrap/arguments.ts';
import { Failure, main, run } from '../bootstrap/project.mjs';
import { createTemporaryFolder } from '../bootstrap/temporary-folder.ts';
import reviewed from './botocore-gaps.json' with { type: 'json' };
import { type BotocoreModel, findGaps, type Implemented } from './model-gaps.ts';

const OWN_SERVICES = ['lockholm', 'xks'];
/** The services that have another name in botocore. */
const BOTOCORE_NAMES: Readonly<Record<string, string>> = {
  cloudhsm: 'cloudhsmv2',
  tagging: 'resourcegroupstaggingapi',
};
/** Of the EC2 operations that Lockholm lacks, only those of EBS count as gaps. */
const EBS_OPERATION = /Volume|Snapshot|Ebs/;

/** Returns the implemented operations of each AWS service. */
function listImplemented(): ReadonlyMap<string, Implemented> {
  const all = new Map<string, Implemented>();
  for (const { name, model, operations } of services)
    if (!OWN_SERVICES.includes(name))
      all.set(
        name,
        new Map(operations.map(({ name }) => [name, assertDefined(model.operations[name], name)])),
      );
  // S3 has no shapes. test/s3/model.system.test.ts compares its parameters and headers.
  const served = operationTable.filter((operation) => !refusedSettings.includes(operation));
  const { s3 = [], control = [] } = Object.groupBy(served, ({ on }) => (on === 'account' ? 'control' : 's3'));
  all.set('s3', new Map(s3.map(({ name }) => [name, {}])));
  all.set('s3control', new Map(control.map(({ name }) => [name.replace('AccountPublic', 'Public'), {}])));
  return all;
}

/** Installs the newest botocore in a folder, and returns its version. */
async function download(folder: string): Promise<string> {
  const args = ['-m', 'pip', 'install', '--no-deps', '--no-compile', '--target', folder, 'botocore'];
  const { code, output } = await run('python3', args, { capture: true });
  if (code !== 0) throw new Failure(`pip could not download botocore:\n${output}`);
  return assertDefined(/botocore-([\d.]+)\.dist-info/.exec(readdirSync(folder).join())?.[1], 'version');
}

/** Compares a service with the newest API version that botocore has for it. */
function compareService(folder: string, service: string, implemented: Implemented) {
  const versions = join(folder, 'botocore', 'data', BOTOCORE_NAMES[service] ?? service);
  const file = join(
    versions,
    assertDefined(readdirSync(versions).sort().at(-1), service),
    'service-2.json.gz',
  );
  const model: BotocoreModel = JSON.parse(gunzipSync(readFileSync(file)).toString());
  const gaps = findGaps(model, implemented).filter(
    (gap) => service !== 'ec2' || !(gap in model.operations) || EBS_OPERATION.test(gap),
  );
  return { service, operations: Object.keys(model.operations).length, gaps };
}

const namesOf = (found: readonly ReturnType<typeof compareService>[]) =>
  new Set(found.flatMap(({ service, gaps }) => gaps.map((gap) => `${service} ${gap}`)));

await main(async () => {
  const { accept } = readArguments('node tools/release/botocore.ts [--accept]', {
    accept: { type: 'boolean' },
  });
  using folder = createTemporaryFolder(join(tmpdir(), 'lockholm-botocore-'));
  const version = await download(folder.path);
  const found = [...listImplemented()].map((entry) => compareService(folder.path, ...entry));
  if (accept) {
    const text = JSON.stringify({ version, services: found }, null, 2);
    writeFileSync(join(import.meta.dirname, 'botocore-gaps.json'), `${text}\n`);
    return console.log(`Recorded the gaps to botocore ${version}. Run npm run format, and npm run generate.`);
  }
  const [now, before] = [namesOf(found), namesOf(reviewed.services)];
  const changed = now.symmetricDifference(before);
  for (const gap of changed) console.log(`${now.has(gap) ? 'new gap' : 'no longer a gap'}: ${gap}`);
  if (changed.size > 0)
    throw new Failure(
      `The gaps to botocore ${version} have changed. Close the new ones, or record them with --accept.`,
    );
  console.log(`botocore ${version} has no gaps beyond the ${now.size} that are recorded.`);
});
