/**
 * PutMigrationRecord and ListMigrationRecords. `lockholm migrate` stores its progress in these records, so
 * that it needs no state on the tenant's machine (docs/internals/decisions/migration.md).
 *
 * The command writes a setting's record before it changes the setting. After a resource's cutover (the switch
 * from the source to this server), the server rejects further records for that resource, which stops the
 * command from mirroring its settings.
 */

import { CUTOVER_PREFIX, type CutoverState } from '../../../../base/aws/migration.ts';
import { ServiceError } from '../../../../base/errors.ts';
import { joinChanges } from '../../../platform/database/table.ts';
import { noResource } from '../../../platform/service/resolvers.ts';
import { migrationRecordId, migrationRecordTable, readCutover } from '../../s3/index.ts';
import { operation } from '../operation.ts';

/** The state of a resource whose cutover is complete. */
const OPEN: CutoverState = 'open';
const PAGE = 200;

export const putMigrationRecord = operation('PutMigrationRecord', {
  on: noResource,
  accepts: 'all',
  readOnly: false,
  audit: ['Source', 'Name', 'Value'],
  async run({ Source, Name, Value, Expected }, call, _, { rows }) {
    const id = migrationRecordId(call.account, Source, Name);
    const stored = await rows.get(migrationRecordTable, id);
    if (stored?.value.value !== Expected)
      throw new ServiceError('ConflictException', 'The record has another value. Read it again.');
    // The name of a resource's record is `<source account> <ARN>`, followed by `#<setting>` for a setting.
    const [arn = ''] = Name.slice(Name.indexOf(' ') + 1).split('#', 1);
    const cutover = await readCutover(rows, call.account, Source, arn);
    if (cutover.state === OPEN)
      throw new ServiceError('ConflictException', 'The resource is cut over, so its records are final.');
    const change = migrationRecordTable.upsert(id, stored, { name: Name, value: Value });
    // Unless this is the cutover's own record, the commit conflicts with a concurrent cutover.
    await call.commit(Name === CUTOVER_PREFIX + arn ? change : joinChanges(change, cutover.unchanged));
  },
});

export const listMigrationRecords = operation('ListMigrationRecords', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: ['Source'],
  async run({ Source, After }, { account }, _, { rows }) {
    const prefix = `${account}/${Source}/`;
    const range = { limit: PAGE, ...(After !== undefined && { after: prefix + After }) };
    const page = await rows.scan(migrationRecordTable, prefix, range);
    const Next = page[PAGE - 1]?.id.slice(prefix.length);
    return {
      Records: page.map(({ value: { name, value } }) => ({ Name: name, Value: value })),
      ...(Next && { Next }),
    };
  },
});
