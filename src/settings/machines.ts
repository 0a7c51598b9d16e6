/**
 * Parses the setting `machines`, which lists the other machines that this one works with
 * (docs/deployment/hosts.md), into the members of `Settings` that rows/machines.ts declares.
 */
import { parseRegion } from '@lockholm/base/ids';
import type { KindName } from '@lockholm/platform/machines/names';
import {
  accountId,
  flag,
  listenAddress,
  type MemberParser,
  networks,
  type Parser,
  type PathParser,
  path,
  records,
  text,
} from './parsers.ts';
import { NotAllowed } from './problems.ts';
import { type HsmHostSetting, roles } from './rows/machines.ts';
import type { Settings } from './table.ts';

/** The members of `Settings` that `machines` sets. */
type Expanded = Partial<Settings>;

/** The keys that one kind of entry may have, and the function that parses it. */
interface EntryForm {
  /** The entry's keys, besides `kind`. */
  readonly keys: readonly string[];
  expand(member: MemberParser, given: object): Expanded;
}

interface KindForms {
  /**
   * The form of the kind's entry on a server. Null if a server's settings cannot name this kind of machine.
   */
  readonly onServer: EntryForm | null;
  /** The keys that a machine of this kind allows in its entry for its servers (`kind: server`). */
  readonly serverKeys: readonly string[];
}

const forms: Readonly<Record<KindName, KindForms>> = {
  'key-host': {
    onServer: {
      keys: ['address', 'key'],
      expand: (member) => ({ keyHost: member('address', listenAddress), keyHostKey: member('key', path) }),
    },
    serverKeys: ['allow', 'address', 'key'],
  },
  'hsm-host': {
    onServer: {
      keys: ['address', 'key', 'zones', 'account', 'peer-address', 'exclusive'],
      expand: expandHsmHost,
    },
    serverKeys: ['allow', 'address'],
  },
  // A server's settings cannot name a tenant's machine. The tenant must enroll it through the API, so that
  // the API's checks always apply.
  'tenant-hsm-host': { onServer: null, serverKeys: ['profile', 'zones', 'address'] },
  'volume-host': {
    onServer: {
      keys: ['address', 'key'],
      expand: (member) => ({
        volumeHost: member('address', listenAddress),
        volumeHostKey: member('key', path),
      }),
    },
    serverKeys: ['allow', 'address'],
  },
};

/** Parses a YAML list of availability zones. */
const zones: Parser<readonly string[]> = (raw) => {
  const isZone = (zone: unknown): boolean =>
    typeof zone === 'string' && /[0-9][a-z]$/.test(zone) && parseRegion(zone.slice(0, -1)) !== undefined;
  if (Array.isArray(raw) && raw.every(isZone)) return raw;
  throw new NotAllowed('a list of availability zones, such as [us-east-1a]');
};

/** Parses the members of an HSM host's entry in a list. */
const parseHsmHost = (member: MemberParser, given: object): HsmHostSetting => ({
  address: member('address', listenAddress),
  key: member('key', path),
  ...('zones' in given && { zones: member('zones', zones) }),
  ...('account' in given && { account: member('account', accountId) }),
  ...('peer-address' in given && { peerAddress: member('peer-address', listenAddress) }),
});

/** Parses the entry of an HSM host. An `exclusive` host replaces the server's own HSMs. */
function expandHsmHost(member: MemberParser, given: object): Expanded {
  const host = parseHsmHost(member, given);
  if (!('exclusive' in given && member('exclusive', flag))) return { hsmHosts: [host] };
  if (host.zones ?? host.account ?? host.peerAddress)
    throw new NotAllowed('an exclusive hsm-host has only address and key');
  return { hsmHost: host.address, hsmHostKey: host.key };
}

function expandServer(as: KindName, member: MemberParser, given: object): Expanded {
  const optional = <T>(key: string, parser: PathParser<T>) => (key in given ? member(key, parser) : null);
  const name: Parser<string> = (raw) => text(raw, 'a name');
  const allow = optional('allow', networks);
  const key = optional('key', path);
  return {
    servers: {
      allow,
      profile: optional('profile', name),
      zones: optional('zones', zones),
      address: optional('address', name),
    },
    ...(as === 'key-host' && allow !== null && { keyHostAllow: allow }),
    ...(key !== null && { keyHostKey: key }),
  };
}

function formOf(as: Settings['as'], kind: Settings['as']): EntryForm {
  if (as !== 'server') {
    if (kind !== 'server') throw new NotAllowed(`a machine that runs as ${as} names only the kind server`);
    return { keys: forms[as].serverKeys, expand: (member, given) => expandServer(as, member, given) };
  }
  if (kind === 'server') throw new NotAllowed('the kind server needs the setting as, such as `as: key-host`');
  const form = forms[kind].onServer;
  if (form === null) throw new NotAllowed(`a ${kind} adds itself. Run there: lockholm init --as ${kind}`);
  return form;
}

const entryKeys = Object.values(forms).flatMap(({ onServer, serverKeys }) => [
  ...(onServer?.keys ?? []),
  ...serverKeys,
]);

/** Returns the parser of `machines` for a machine that runs as `as`. */
export const expandMachines =
  (as: Settings['as']): PathParser<Expanded> =>
  (raw, folder) => {
    const allowed = 'a YAML list of machines, each with its kind';
    const entries = records({ noun: 'a machine', keys: ['kind', ...entryKeys], allowed }, (member, given) => {
      const kind = member('kind', roles);
      const { keys, expand } = formOf(as, kind);
      const other = Object.keys(given).find((key) => key !== 'kind' && !keys.includes(key));
      if (other !== undefined) throw new NotAllowed(`here the kind ${kind} has only ${keys.join(', ')}`);
      return expand(member, given);
    })(raw, folder);
    const names = entries.flatMap(Object.keys).filter((name) => name !== 'hsmHosts');
    if (new Set(names).size < names.length)
      throw new NotAllowed('only an hsm-host that is not exclusive may occur twice');
    const hsmHosts = entries.flatMap((entry) => entry.hsmHosts ?? []);
    return Object.assign({}, ...entries, hsmHosts.length > 0 && { hsmHosts });
  };
