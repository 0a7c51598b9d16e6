/** A name with a jurisdiction of its own can be ordered without the owner, even in the owner's country. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { ACCOUNT, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { SERVER, Site } from './changing-site.ts';

const kms = await startKms();
after(() => kms.stop());
await overwriteRow(kms.rows, 'account', ACCOUNT, { id: ACCOUNT, name: 'company', created: 0 });

const GERMANY = 'German government';
/** No party is under this jurisdiction, so this government must always get "No". */
const CONTROL = 'BR government';
const COMPANY = 'Example GmbH';

for (const [role, answers] of [
  ['root', { root: `operator,${COMPANY}` }],
  ['staff', { role: `${COMPANY}=staff` }],
  ['the choice of releases', { releases: COMPANY }],
] as const)
  test(`a German company with ${role} can be ordered by the German government`, async () => {
    const siteWith = (more: object) => {
      const site = new Site(kms).declareAll({ [SERVER]: { provider: 'nobody', ...answers, ...more } });
      site.requireQuorum();
      return site;
    };
    const own = siteWith({});
    const parties = [GERMANY, 'provider', CONTROL];
    assert.deepEqual(await own.levels(await own.createKey(), ...parties), ['only-through', 'no', 'no']);

    const site = siteWith({ jurisdiction: ['Germany', `${COMPANY}=DE`] });
    const key = await site.createKey();
    assert.deepEqual(await site.levels(key, ...parties), ['permanently', 'permanently', 'no']);
    assert.match((await site.ask(GERMANY, key)).because, /can order Example GmbH to/);
    const { caveats } = await site.ask(CONTROL, key);
    assert.equal(caveats.filter((caveat) => caveat.includes('own premises')).length, 1);
  });

test('a German company that is an HSM user can be ordered by the German government', async () => {
  const levelsWith = async (more: object) => {
    const site = new Site(kms).declareAll().declare(SERVER, { role: `${COMPANY}=crypto-user`, ...more });
    site.requireQuorum();
    return site.levels(await site.createCluster(), GERMANY, CONTROL);
  };
  assert.deepEqual(await levelsWith({}), ['only-through', 'no']);
  assert.deepEqual(await levelsWith({ jurisdiction: `${COMPANY}=DE` }), ['permanently', 'no']);
});
