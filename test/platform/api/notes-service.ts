/**
 * A small service with everything that the pipeline does for one: reads, changes, conflicts, faults, a
 * stream.
 */

import type { Call, Operation, Service, Target } from '../../../src/base/aws/call.ts';
import type { StructureShape } from '../../../src/base/aws/shape.ts';
import { ServiceError } from '../../../src/base/errors.ts';
import { EngineError } from '../../../src/keys/engine/protocol/messages.ts';
import type { BodyStream } from '../../../src/platform/api/http/body-stream.ts';
import { StoreError } from '../../../src/platform/database/contract.ts';
import type { Rows, RowsChange } from '../../../src/platform/database/rows-contract.ts';
import { untypedTable } from '../../../src/platform/database/table.ts';

export const noteTable = untypedTable('setting').as<{ readonly Text: string | undefined }>();

type NotesCall = Call<RowsChange>;
interface NoteInput {
  readonly Name: string;
  readonly Text?: string;
  readonly Account?: string;
}
interface UploadInput {
  readonly Name: string;
  readonly Body: BodyStream;
}

const input: StructureShape = {
  type: 'structure',
  members: {
    Name: { type: 'string', min: 1, max: 20 },
    Text: { type: 'string' },
    Account: { type: 'string' },
  },
  required: ['Name'],
};
const output: StructureShape = {
  type: 'structure',
  members: { Text: { type: 'string' }, Made: { type: 'timestamp' } },
  required: [],
};

export class Notes {
  readonly #rows: Rows;
  /** How often `PutNote` ran. */
  runs = 0;
  /** Conflicts still to come in `PutNote`. */
  conflicts = 0;
  /** Holds `Wait` and `Upload` until resolved. */
  gate: Promise<void> = Promise.resolve();
  /** The number of calls of `Wait` that have begun. */
  waits = 0;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  readonly service = (name = 'notes'): Service => ({
    name,
    eventSource: `${name}.amazonaws.com`,
    operations: new Map(this.#operations().map((operation) => [operation.name, operation])),
  });

  #operations(): readonly Operation[] {
    return [
      this.#operation('GetNote', output, true, async ({ Name }) => {
        const row = await this.#rows.get(noteTable, Name);
        if (row === undefined) throw new ServiceError('NotFoundException', `There is no note ${Name}.`);
        return { Text: row.value.Text, Made: 1_700_000_000_250 };
      }),
      this.#operation('PutNote', null, false, async ({ Name, Text = '' }, call) => {
        this.runs += 1;
        call.record.responseElements = { runs: this.runs };
        if (this.conflicts > 0) {
          this.conflicts -= 1;
          await call.commit(noteTable.expect({ id: 'absent', version: 7, mac: '', value: { Text } }));
        }
        await call.commit(noteTable.upsert(Name, await this.#rows.get(noteTable, Name), { Text }));
      }),
      this.#operation('PutAndFail', null, false, async ({ Name }, call) => {
        await call.commit(noteTable.insert(Name, { Text: 'kept' }));
        throw new TypeError('after the commit');
      }),
      this.#operation('Wait', output, true, async () => {
        this.waits += 1;
        await this.gate;
        return { Text: 'done' };
      }),
      this.#operation('Fill', output, true, ({ Name }) => ({ Text: 'x'.repeat(Number(Name)) })),
      this.#operation('Break', output, true, ({ Name }) => {
        if (Name === 'engine') throw new EngineError('unavailable', 'no engine');
        if (Name === 'store') throw new StoreError('full', 'no space');
        if (Name === 'output') return { Text: 5 };
        if (Name === 'silent') throw new ServiceError('InvalidCiphertextException');
        throw new TypeError('secret detail');
      }),
      {
        ...this.#operation('Unnamed', output, true, () => ({})),
        resolve: () => ({ resolved: undefined, targets: [] }),
      },
      this.#upload(),
    ];
  }

  #operation(
    name: string,
    shape: StructureShape | null,
    readOnly: boolean,
    run: (input: NoteInput, call: NotesCall) => unknown,
  ): Operation {
    const operation: Operation<NoteInput, unknown, undefined, RowsChange> = {
      name,
      input,
      output: shape,
      readOnly,
      resolve: (note, call) => ({ resolved: undefined, targets: [target(name, note, call)] }),
      run: (note, call) => run(note, call),
      audit: ({ Name }) => ({ name: Name }),
    };
    return operation as Operation;
  }

  #upload(): Operation {
    const operation: Operation<UploadInput, { Text: string }, undefined, RowsChange> = {
      name: 'Upload',
      input: { type: 'structure', members: { Name: { type: 'string', max: 20 } }, required: ['Name'] },
      output,
      readOnly: false,
      resolve: (note, call) => ({ resolved: undefined, targets: [target('Upload', note, call)] }),
      run: async ({ Name, Body }, call) => {
        const chunks: Buffer[] = [];
        if (Name !== 'unread') for await (const chunk of Body) chunks.push(chunk);
        const Text = Buffer.concat(chunks).toString();
        await call.commit(noteTable.insert(Name, { Text }));
        await this.gate;
        return { Text };
      },
      audit: ({ Name }) => ({ name: Name }),
    };
    return operation as Operation;
  }
}

const target = (name: string, note: { Name: string; Account?: string }, call: NotesCall): Target => {
  const account = (note.Account ?? call.account) as typeof call.account;
  return { action: `notes:${name}`, resource: `arn:aws:notes:${call.region}:${account}:note/x`, account };
};
