/**
 * Defines the settings that specify where HSMs run (docs/deployment/hosts.md).
 *
 * Each `row` is one setting. Those with `isFormer` have been replaced by the setting `machines`, but are
 * still accepted. `ifOutdated` says what happens if a restore uses an old value.
 */

import { join } from 'node:path';
import { parseRegion } from '../../base/ids.ts';
import { hasMore, unsafeIf } from './outdated.ts';
import {
  accountId,
  listenAddress,
  type MemberParser,
  networks,
  optionalPath,
  type Parser,
  path,
  records,
} from './parsers.ts';
import { NotAllowed } from './problems.ts';
import { row, type SettingRow } from './row.ts';
import type { HsmHostSetting, Settings } from './values.ts';

/** Parses a YAML list of availability zones. */
export const zones: Parser<readonly string[]> = (raw) => {
  const isZone = (zone: unknown): boolean =>
    typeof zone === 'string' && /[0-9][a-z]$/.test(zone) && parseRegion(zone.slice(0, -1)) !== undefined;
  if (Array.isArray(raw) && raw.every(isZone)) return raw;
  throw new NotAllowed('a list of availability zones, such as [us-east-1a]');
};

/** Parses the members of an HSM host's entry in a list. */
export const parseHsmHost = (member: MemberParser, given: object): HsmHostSetting => ({
  address: member('address', listenAddress),
  key: member('key', path),
  ...('zones' in given && { zones: member('zones', zones) }),
  ...('account' in given && { account: member('account', accountId) }),
  ...('peer-address' in given && { peerAddress: member('peer-address', listenAddress) }),
});

const hostList: Parser<readonly HsmHostSetting[]> = records(
  {
    noun: 'a host',
    keys: ['address', 'key', 'zones', 'account', 'peer-address'],
    allowed: 'a YAML list of hosts, each with address and key',
  },
  parseHsmHost,
);

export const hsmHostRows: readonly SettingRow[] = [
  row('hsmFiles', {
    takes: '<folder>',
    description:
      'the folder for the files of the HSMs that run on the server, where the sandboxed API process cannot read them; the server moves existing files there at startup',
    default: '',
    defaultText: '<data>-hsm-files, or else the data folder',
    parse: optionalPath,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('hsmHost', {
    takes: '<host:port>',
    description: 'the address of an HSM host that replaces the server’s own HSMs',
    default: '',
    defaultText: 'this machine',
    parse: (raw, folder) => (raw === '' ? null : listenAddress(raw, folder)),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
    isFormer: true,
  }),
  row('hsmHostKey', {
    takes: '<file>',
    description: 'the pre-shared key of that host',
    default: (data) => join(data, 'hsm-host-key'),
    defaultText: '<data>/hsm-host-key',
    parse: path,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
    isFormer: true,
  }),
  row('hsmHosts', {
    takes: '<yaml>',
    description: 'more HSM hosts, for availability zones or accounts',
    default: '[]',
    defaultText: 'none',
    parse: hostList,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
    isFormer: true,
  }),
  row('hsmAllowList', {
    takes: '<networks>',
    description:
      'the networks in which tenants may add their own HSM hosts; 0.0.0.0/0 means all public addresses',
    default: '',
    defaultText: 'none',
    parse: networks,
    reloads: true,
    needsApproval: false,
    isShared: true,
    ifOutdated: unsafeIf(hasMore),
  }),
];

/** Returns the hosts of `hsmHost` and `hsmHosts` as one list. */
export const remoteHsmHosts = ({ hsmHost, hsmHostKey, hsmHosts }: Settings): readonly HsmHostSetting[] =>
  hsmHost === null ? hsmHosts : [{ address: hsmHost, key: hsmHostKey }, ...hsmHosts];

/** Returns an error message for each address, or availability zone of an account, that two hosts share. */
export function hsmHostProblems(settings: Settings): readonly string[] {
  const uses = remoteHsmHosts(settings).flatMap(({ address, zones = ['all other zones'], account }) => [
    `at ${address.host}:${address.port}`,
    ...zones.map((zone) => `for ${zone}${account === undefined ? '' : ` of account ${account}`}`),
  ]);
  const repeated = new Set(uses.filter((use, index) => uses.indexOf(use) !== index));
  return [...repeated].map((use) => `the settings name two hosts ${use}`);
}
