/** The columns of the key inventory. A value that the user may not read is shown as unknown. */
import Badge from '@cloudscape-design/components/badge';
import Box from '@cloudscape-design/components/box';
import type { ReactNode } from 'react';
import type { OriginType } from '../api/kms.ts';
import { custodyColumn } from '../components/custody-link.tsx';
import { Link } from '../components/link.tsx';
import type { Column } from '../components/resource-table.tsx';
import { type Backends, keyProblem } from '../usability/problems.ts';
import { usabilityColumn } from '../usability/usability.tsx';
import { EXPORTED, keyPath, type ListedKey, origins } from './key.tsx';

const UNKNOWN = 'Unknown';
const { format: dayOf } = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium' });

const twoLines = (first: ReactNode, second: ReactNode) => (
  <>
    {first}
    <Box variant="small" display="block">
      <span className="no-wrap">{second}</span>
    </Box>
  </>
);

const unbroken = (content: ReactNode) => <span className="no-wrap">{content}</span>;
const keyIdText = (id: string) => <span className="key-id">{id}</span>;

function endOf({ Details }: ListedKey): string | undefined {
  if (Details?.KeyState === 'PendingReplicaDeletion') return 'Deletion after its replicas';
  if (Details?.DeletionDate !== undefined) return `Deletion on ${dayOf(Details.DeletionDate)}`;
  if (Details?.ExpiryDate === undefined) return undefined;
  return `${Details.ExpiryDate > Date.now() ? 'Expires' : 'Expired'} on ${dayOf(Details.ExpiryDate)}`;
}

function originOf({ Details }: ListedKey, { stores }: Backends): string {
  if (Details === undefined) return UNKNOWN;
  if (Details.ExportedFrom !== undefined) return EXPORTED;
  const origin = origins[Details.Origin as OriginType];
  const store = stores.data?.find((each) => each.CustomKeyStoreId === Details.CustomKeyStoreId);
  return store ? `${origin}: ${store.CustomKeyStoreName}` : origin;
}

const typeOf = ({ Details }: ListedKey): string =>
  Details?.KeySpec === 'SYMMETRIC_DEFAULT' ? 'Symmetric' : (Details?.KeySpec ?? '');

const lastUseOf = ({ LastUse }: ListedKey): string =>
  LastUse ? { used: dayOf(LastUse.UnusedSince), never: 'Never', unknown: UNKNOWN }[LastUse.Status] : UNKNOWN;

function rotationOf(rotation: ListedKey['LastRotation'], none: string): string {
  if (rotation === undefined) return UNKNOWN;
  return rotation.Date === undefined ? none : dayOf(rotation.Date);
}

export function keyColumns(backends: Backends): readonly Column<ListedKey>[] {
  const state = usabilityColumn<ListedKey>(
    ({ Details }) => Details?.KeyState,
    ({ Details }) => keyProblem(Details?.Usability),
  );
  return [
    {
      header: 'Name',
      value: ({ KeyId, aliases }) => [...aliases, KeyId].join(' '),
      cell: ({ KeyId, aliases }) =>
        twoLines(
          <Link to={keyPath(KeyId)}>{aliases.join(', ') || unbroken(keyIdText(KeyId))}</Link>,
          aliases.length > 0 && keyIdText(KeyId),
        ),
    },
    { ...state, cell: (key) => twoLines(state.cell(key), endOf(key)) },
    {
      header: 'Origin and type',
      value: (key) => `${originOf(key, backends)} ${typeOf(key)}`,
      cell(key) {
        const origin = originOf(key, backends);
        return twoLines(
          key.Details?.ExportedFrom ? <Badge color="blue">{origin}</Badge> : origin,
          typeOf(key),
        );
      },
    },
    {
      header: 'Last used',
      value: ({ LastUse }) => (LastUse?.Status === 'used' ? LastUse.UnusedSince : 0),
      cell: (key) => unbroken(lastUseOf(key)),
    },
    {
      header: 'Rotated',
      value: ({ LastRotation }) => LastRotation?.Date ?? 0,
      cell: ({ LastRotation, NextRotation }) =>
        twoLines(unbroken(rotationOf(LastRotation, 'Never')), `Next: ${rotationOf(NextRotation, 'None')}`),
    },
    custodyColumn(({ KeyArn }) => KeyArn),
  ];
}
