import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { machinesIn } from '../../src/settings/machine-entries.ts';
import { settingRows } from '../../src/settings/table.ts';
import { file, folder, load, problems } from './settings-fixture.ts';

const STORE = 'store: postgres://u@h/a\n';
const LISTED = `${STORE}machines:
  - {kind: key-host, address: k:1, key: k}
  - {kind: volume-host, address: "[::1]:2", key: v}
  - {kind: hsm-host, address: h:3, key: h, exclusive: true}
  - {kind: hsm-host, address: a:4, key: a, zones: [us-east-1a], account: "000000000007", peer-address: p:5}
`;
const OF_KEY_HOST = 'as: key-host\nmachines: [{kind: server, allow: [10.0.0.5], key: k}]';
const ofText = (text: string, flags = {}, env = {}) => load({ config: file(text), ...flags }, env);

test('the entries become members of the settings, on a server and on a key host', () => {
  assert.partialDeepStrictEqual(ofText(LISTED), {
    keyHost: { host: 'k', port: 1 },
    keyHostKey: join(folder, 'k'),
    volumeHost: { host: '::1', port: 2 },
    volumeHostKey: join(folder, 'v'),
    hsmHost: { host: 'h', port: 3 },
    hsmHostKey: join(folder, 'h'),
    hsmHosts: [
      { address: { host: 'a', port: 4 }, key: join(folder, 'a'), peerAddress: { host: 'p', port: 5 } },
    ],
  });
  const { keyHostAllow, keyHostKey } = ofText(OF_KEY_HOST);
  assert.deepEqual([keyHostAllow, keyHostKey], [['10.0.0.5'], join(folder, 'k')]);
});

test('a part of the list is not a setting', () => {
  assert.match(problems(() => ofText('volume-host: v:1')).join(), /"volume-host" is not a setting/);
  assert.match(problems(() => load({}, { LOCKHOLM_KEY_HOST: 'k:1' })).join(), /is not a setting/);
});

test('the entries of any settings give the same settings again', () => {
  for (const text of [
    LISTED,
    OF_KEY_HOST,
    'as: volume-host\nmachines: [{kind: server, allow: [10.0.0.0/8], address: v.test}]',
    'as: tenant-hsm-host\nmachines: [{kind: server, profile: shop, zones: [us-east-1a], address: t.test}]',
  ]) {
    const settings = ofText(text);
    const flags = { as: settings.as, machines: JSON.stringify(machinesIn(settings)) };
    assert.deepEqual(ofText(settings.store === null ? '' : STORE, flags), settings);
  }
});

test('a list replaces all machines of a weaker source', () => {
  assert.deepEqual(machinesIn(ofText(LISTED, {}, { LOCKHOLM_MACHINES: '[]' })), []);
});

test('the address of the volume host is only in the member that custodians approve', () => {
  const settings = ofText(`${STORE}machines: [{kind: volume-host, address: unapproved:1, key: v}]`);
  const holders = Object.entries(settings).filter(([, value]) =>
    JSON.stringify(value).includes('unapproved'),
  );
  assert.deepEqual(
    holders.map(([name]) => settingRows.find((row) => row.name === name)?.needsApproval),
    [true],
  );
});

for (const [text, problem] of [
  ['machines: [{kind: key-host, address: k:1, key: k}, {kind: key-host, address: k:2, key: l}]', /twice/],
  ['machines: [{kind: tenant-hsm-host, address: t:1, key: t}]', /init --as tenant-hsm-host/],
  ['machines: [{kind: server, allow: [10.0.0.5]}]', /needs the setting as/],
  ['machines: [{kind: key-host, adress: k:1, key: k}]', /no "adress" \(did you mean "address"/],
  ['machines: [{kind: key-host, address: k:1}]', /key of a machine must be a path/],
  ['machines: [{kind: key-host, address: k:1, key: k, zones: []}]', /has only address, key/],
  ['machines: [{kind: hsm-host, address: h:1, key: h, exclusive: true, zones: []}]', /only address and key/],
  ['as: hsm-host\nmachines: [{kind: key-host, address: k:1, key: k}]', /only the kind server/],
  ['as: hsm-host\nmachines: [{kind: server, profile: shop}]', /has only allow/],
] as const)
  test(`${text.replace('\n', ', ')} is refused`, () => {
    assert.match(problems(() => ofText(text)).join(), problem);
  });
