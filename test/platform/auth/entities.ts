/** Users, roles and other IAM entities, written straight into rows. */
import { Directory } from '../../../src/platform/auth/directory/directory.ts';
import type { Entities, EntityKind } from '../../../src/platform/auth/directory/entity.ts';
import type { Rows } from '../../../src/platform/database/rows-contract.ts';
import { account } from './world.ts';

/** Stores an entity of the tests' account, which has only a name, a path and the given members. */
export async function createEntity<Kind extends EntityKind>(
  rows: Rows,
  kind: Kind,
  name: string,
  members: Partial<Entities[Kind]> = {},
): Promise<Entities[Kind]> {
  const entity = { account, name, path: '/', ...members } as Entities[Kind];
  const { value, change } = await new Directory(rows).create(kind, entity);
  await rows.commit(change);
  return value;
}
