/** Links and table columns that the lists of IAM users, groups, roles and policies share. */

import { useParams } from 'react-router';
import { Link } from '../components/link.tsx';
import type { Column } from '../components/resource-table.tsx';
import { timeColumn } from '../components/time.tsx';

export type Kind = 'users' | 'groups' | 'roles' | 'policies';

/**
 * Returns the path of an entity's page. `id` is the entity's name, or a policy's ARN. A browser resolves the
 * segments `.` and `..` even if they are escaped, so these names get a tilde, which no name contains.
 */
export const pathOf = (kind: Kind, id = ''): string =>
  `/access/${kind}/${encodeURIComponent(id).replace(/^\.\.?$/, '~$&')}`;

/** Returns the name of the user, group or role whose page is open. */
export const useEntityName = (): string => useParams().name?.replace(/^~/, '') ?? '';

export const isAwsManaged = (policyArn = ''): boolean => policyArn.split(':')[4] === 'aws';

export const nameColumn = <Item,>(
  kind: Kind,
  nameOf: (item: Item) => string | undefined,
  idOf = nameOf,
): Column<Item> => ({
  header: 'Name',
  value: nameOf,
  cell: (item) => <Link to={pathOf(kind, idOf(item))}>{nameOf(item)}</Link>,
});

export const createdColumn: Column<{ readonly CreateDate?: number | undefined }> = timeColumn(
  'Created',
  ({ CreateDate }) => CreateDate,
);
