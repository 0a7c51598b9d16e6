/** Formats the table of `lockholm key list`. A key takes two lines, to fit 100 columns. */

import { hasStoredData } from '@lockholm/base/aws/keys-at-risk';
import type { CustomKeyStoresListEntry } from '@lockholm/base/aws/shapes/kms';
import type { InventoryEntry } from '@lockholm/base/aws/shapes/lockholm';

export type ListedKey = InventoryEntry & { readonly Aliases: readonly string[] };
type Details = NonNullable<InventoryEntry['Details']>;

interface TableContext {
  readonly stores: readonly CustomKeyStoresListEntry[];
  /** Whether the table lists unused keys. It then shows whether data depends on each. */
  readonly isOfUnused: boolean;
  readonly now: number;
}

const KEY_WIDTH = 36;
const WIDTHS = [KEY_WIDTH, 18, 17, 11, 10];
const UNKNOWN = 'unknown';

const dayOf = (time: number): string => new Date(time).toISOString().slice(0, 10);
const fit = (cell: string, width: number): string =>
  cell.length > width ? `${cell.slice(0, width - 1)}…` : cell.padEnd(width);
const lineOf = (...cells: readonly string[]): string =>
  WIDTHS.map((width, i) => fit(cells[i] ?? '', width))
    .join('  ')
    .trimEnd();

export const inventoryTable = (keys: readonly ListedKey[], context: TableContext): readonly string[] => [
  lineOf('ALIAS', 'STATE', 'ORIGIN', 'LAST USED', 'ROTATED'),
  lineOf('ID', 'DELETION OR EXPIRY', 'SPEC', context.isOfUnused ? 'STORED DATA' : '', 'NEXT'),
  ...keys.flatMap((key) => ['', ...linesOf(key, context)]),
];

function linesOf(key: ListedKey, { stores, isOfUnused, now }: TableContext): readonly string[] {
  const { Details: details } = key;
  const aliases = key.Aliases.join(', ') || '-';
  // Aliases are never shortened, because users copy them. If they do not fit, they get lines of their own.
  const isLong = aliases.length > KEY_WIDTH;
  const [state, end] = details ? stateOf(details, now) : [UNKNOWN, UNKNOWN];
  const origin = details ? originOf(details, stores) : UNKNOWN;
  const data = isOfUnused ? hasStoredData(key.StoredData) : '';
  return [
    ...(isLong ? key.Aliases : []),
    lineOf(
      isLong ? '' : aliases,
      state,
      origin,
      lastUseOf(key, isOfUnused),
      rotationOf(key.LastRotation, 'never'),
    ),
    lineOf(key.KeyId, end, details?.KeySpec ?? UNKNOWN, data, rotationOf(key.NextRotation, '-')),
    ...(details?.Usability.IsUsable === false ? [`  Unusable: ${details.Usability.Reason}`] : []),
  ];
}

function stateOf(details: Details, now: number): [state: string, end: string] {
  const { Usability, DeletionDate, ExpiryDate } = details;
  const KeyState = details.KeyState === 'Enabled' && !Usability.IsUsable ? 'Unusable' : details.KeyState;
  if (KeyState === 'PendingReplicaDeletion') return ['PendingDeletion', 'after its replicas'];
  if (DeletionDate !== undefined) return [KeyState, `on ${dayOf(DeletionDate)}`];
  if (ExpiryDate === undefined) return [KeyState, '-'];
  return [KeyState, `${ExpiryDate > now ? 'expires' : 'expired'} ${dayOf(ExpiryDate)}`];
}

function originOf(
  { Origin, ExportedFrom, CustomKeyStoreId: id }: Details,
  stores: TableContext['stores'],
): string {
  if (ExportedFrom !== undefined) return 'CloudHSM export';
  if (id === undefined) return Origin === 'EXTERNAL' ? 'Imported' : 'KMS';
  const name = stores.find((store) => store.CustomKeyStoreId === id)?.CustomKeyStoreName ?? id;
  return `${Origin === 'AWS_CLOUDHSM' ? 'HSMs' : 'XKS'}: ${name}`;
}

function lastUseOf({ LastUse }: ListedKey, isOfUnused: boolean): string {
  if (LastUse === undefined) return UNKNOWN;
  const day = dayOf(LastUse.UnusedSince);
  return { used: day, never: 'never', unknown: isOfUnused ? `<${day}` : UNKNOWN }[LastUse.Status];
}

function rotationOf(rotation: InventoryEntry['LastRotation'], none: string): string {
  if (rotation === undefined) return UNKNOWN;
  return rotation.Date === undefined ? none : dayOf(rotation.Date);
}
