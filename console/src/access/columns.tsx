import { Link } from '../components/link.tsx';
import type { Column } from '../components/resource-table.tsx';
import { timeColumn } from '../components/time.tsx';

export type Kind = 'users' | 'groups' | 'roles' | 'policies';

/** `id` is a name, or the ARN of a policy. */
export const pathOf = (kind: Kind, id = ''): string => `/access/${kind}/${encodeURIComponent(id)}`;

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
