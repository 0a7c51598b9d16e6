/** The page's comparison of the encryption options. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { remedies } from '../../src/custody-aws/evaluate/remediations.ts';
import { compareOptions } from '../../src/custody-aws/render/encryption-options.ts';
import { awsPage } from '../../src/custody-aws/render/page.ts';
import { reportWith } from './support.ts';

const demo = await reportWith({});

test('the demo uses each of the six options, and no resource is counted twice', () => {
  const counts = compareOptions(demo).map(({ resources }) => resources);
  assert.deepEqual(counts, [12, 7, 1, 2, 1, 2]);
  assert.match(awsPage(demo), /Not encrypted: 3 resources\. Not known: 1 resource\./);
});

test('the page explains the answers and counts that could be misread', () => {
  const page = awsPage(demo);
  assert.match(page, /restoring a backup of your CloudHSM cluster, or the data is not encrypted/);
  assert.match(page, /Possibly used by 2 resources\. This is evidence, not proof/);
  assert.doesNotMatch(page, /becomes <span class="level permanently"/);
  assert.deepEqual(
    compareOptions(demo).flatMap(({ name, ifStatementsHold }) =>
      ifStatementsHold === 'not-known' ? name : [],
    ),
    ['Imported key material (BYOK)', 'Key exported from CloudHSM'],
  );
  assert.match(page, /For imported and exported keys, it is not known/);
});

test('an account without data still sees all six options with their prices', () => {
  const empty = { ...demo, resources: [], keys: [], findings: [], gaps: [], mayHide: [] };
  assert.equal(awsPage(empty).match(/Not found in use/g)?.length, 6);
  assert.deepEqual(
    compareOptions(empty).map(({ price }) => price.split(' ')[0]),
    ['Free', '$1', '$1', '$1', '$2,336', '$1'],
  );
});

test('a key store that the partition lacks is compared, but has no price', () => {
  const ways = compareOptions({ ...demo, remedies: remedies(['aws-cn']) });
  assert.equal(ways.filter(({ price }) => price.startsWith('Not offered')).length, 2);
});

test('only encrypting before AWS gets a green "No", and "until revoked" always says how it ends', async () => {
  const report = await reportWith({
    'lambda:ListFunctions': { Functions: [{ FunctionName: 'f', KMSKeyArn: 'alias/shop' }] },
  });
  const page = awsPage(report);
  assert.equal(page.match(/class="(?:level )?no"/g)?.length, 1);
  assert.match(page, /class="on-trust"/);
  for (const { ifStatementsHold, protection } of report.resources)
    if (ifStatementsHold === 'until-revoked')
      assert.doesNotMatch(report.protections[protection].revocation, /^No/);
});

test('the encryption options directly follow the summary, also if there is a baseline', () => {
  const [, first] = awsPage({ ...demo, baseline: { at: demo.at, changes: [] } }).split('<h2');
  assert.match(first ?? '', /^ id="options"/);
});
