/** Hooks and components that load KMS keys and link to them, shared by all pages that mention a key. */
import { useQuery } from '@tanstack/react-query';
import { useMemo } from 'react';
import {
  type AliasListEntry,
  type KeyListEntry,
  type KeyMetadata,
  kms,
  type OriginType,
} from '../api/kms.ts';
import { asList, type List, useCall, useList } from '../api/queries.ts';
import { useIdentity } from '../api/session.ts';
import { Link } from '../components/link.tsx';
import { State } from '../components/state.tsx';

export interface KeyProps {
  readonly metadata: KeyMetadata;
}

export const origins: Readonly<Record<OriginType, string>> = {
  AWS_KMS: 'KMS',
  EXTERNAL: 'Imported',
  AWS_CLOUDHSM: 'Custom key store',
  EXTERNAL_KEY_STORE: 'External key store',
};

export const shortAlias = (name = ''): string => name.replace(/^alias\//, '');
export const fullAlias = (name: string): string => `alias/${shortAlias(name.trim())}`;

/** Returns the path of a key's page. `name` is a key id, an alias, or the ARN of either. */
export const keyPath = (name: string): string => `/keys/${encodeURIComponent(name)}`;

export const useKey = (KeyId: string, enabled = true) => useCall(kms, 'DescribeKey', { KeyId }, { enabled });

/** Loads the aliases of one key, or of all keys. */
export const useAliases = (KeyId?: string): List<AliasListEntry> =>
  useList(
    ['kms', 'ListAliases', KeyId],
    async (Marker, signal) => {
      const { Aliases, NextMarker } = await kms.call(
        'ListAliases',
        { KeyId, Marker, Limit: 100 },
        { signal },
      );
      return { items: Aliases, next: NextMarker };
    },
    { limit: Number.POSITIVE_INFINITY },
  );

export interface ListedKey {
  readonly id: string;
  readonly arn: string;
  /** The key's aliases, without the prefix `alias/`. */
  readonly aliases: readonly string[];
  /** Derived from the alias, to avoid a DescribeKey call for each key. */
  readonly isAwsManaged: boolean;
}

async function listAllKeys(signal: AbortSignal): Promise<readonly KeyListEntry[]> {
  const keys: KeyListEntry[] = [];
  let Marker: string | undefined;
  do {
    const page = await kms.call('ListKeys', { Marker, Limit: 1000 }, { signal });
    keys.push(...(page.Keys ?? []));
    Marker = page.NextMarker;
  } while (Marker !== undefined);
  return keys;
}

/**
 * Lists the Region's keys. Keys with an alias come first, in the order in which the aliases are loaded, so
 * that table rows stay in place while more aliases arrive.
 */
export function useKeys(): List<ListedKey> & { readonly aliasError: Error | null } {
  const query = useQuery({ queryKey: ['kms', 'all keys'], queryFn: ({ signal }) => listAllKeys(signal) });
  const aliases = useAliases();
  const items = useMemo(() => joinAliases(query.data ?? [], aliases.items), [query.data, aliases.items]);
  const isPending = query.isPending || aliases.isPending;
  return {
    ...asList(query, () => (isPending ? [] : items)),
    isPending,
    isFetching: query.isFetching || aliases.isFetching,
    aliasError: aliases.error,
    refresh() {
      void query.refetch();
      aliases.refresh();
    },
  };
}

function joinAliases(
  keys: readonly KeyListEntry[],
  aliases: readonly AliasListEntry[],
): readonly ListedKey[] {
  const arns = new Map(keys.map(({ KeyId = '', KeyArn = '' }) => [KeyId, KeyArn]));
  const byKey = Map.groupBy(aliases, ({ TargetKeyId = '' }) => TargetKeyId);
  return [...new Set([...byKey.keys(), ...arns.keys()])].flatMap((id) => {
    const arn = arns.get(id);
    const names = byKey.get(id)?.map(({ AliasName }) => shortAlias(AliasName)) ?? [];
    return arn === undefined
      ? []
      : [{ id, arn, aliases: names, isAwsManaged: names.some((name) => name.startsWith('aws/')) }];
  });
}

/**
 * A link to a key. It shows the key's alias, and its state if that is not Enabled, as far as the user has
 * permission to read those. `name` is a key id, an alias, or the ARN of either.
 */
export function KeyLink({ name }: { readonly name: string }) {
  const { account } = useIdentity();
  const [, , , , owner = account, resource = name] = name.startsWith('arn:') ? name.split(':') : [];
  const id = resource.replace(/^key\//, '');
  const isOwn = owner === account;
  const { data } = useCall(
    kms,
    'ListAliases',
    { KeyId: id, Limit: 1 },
    { enabled: isOwn && !id.startsWith('alias/') },
  );
  // Skip DescribeKey for the alias of an AWS managed key. Such a key is always enabled, and the call would
  // create it.
  const state = useKey(id, isOwn && !id.startsWith('alias/aws/')).data?.KeyMetadata?.KeyState ?? 'Enabled';
  if (!isOwn) return name;
  return (
    <>
      <Link to={keyPath(id)}>{shortAlias(data?.Aliases?.[0]?.AliasName ?? id)}</Link>{' '}
      {state !== 'Enabled' && <State value={state} />}
    </>
  );
}
