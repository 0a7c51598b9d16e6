/** Lockholm's own API, by which a tenant asks custody questions: docs/decisions/custody-for-tenants.md. */

import { ServiceError } from '../../core/errors.ts';
import * as model from '../../core/shapes/lockholm.ts';
import { commonFaults } from '../../platform/api/errors.ts';
import { defineService } from '../../platform/service/definition.ts';
import { operationsOf } from '../../platform/service/operation.ts';
import { noResource } from '../../platform/service/resolvers.ts';
import { type CustodyOperation, Questions } from './questions.ts';

export type { CustodyApi, CustodyInput, CustodyOperation, CustodyOutput } from './questions.ts';

const operation = operationsOf<typeof model, Questions>();

/** An answer describes the whole account's users and roles, so it is authorised against `*`. */
const question = <N extends CustodyOperation>(
  name: N,
  audit: Parameters<typeof operation<N, null>>[1]['audit'],
) =>
  operation(name, {
    on: noResource,
    accepts: 'all',
    readOnly: true,
    audit,
    run: (input, { account }, _, questions) => questions.answer(account, name, input),
  });

export const lockholmService = defineService({
  name: 'lockholm',
  actionPrefix: 'lockholm',
  model,
  start: () => new Questions(),
  protocols: ['json'],
  signatures: 'standard',
  errors: {
    ...commonFaults,
    unsupported: (what) => new ServiceError('UnsupportedOperationException', `${what} is not supported.`),
  },
  tables: [],
  resources: [],
  operations: [
    question('AskCustody', ['Who', 'Subject', 'Stopped']),
    question('ExplainCustody', ['Subject', 'Actor', 'Question', 'Stopped']),
    question('ReportCustody', ['Subject', 'After', 'Stopped']),
  ],
  effects: { AskCustody: 'none', ExplainCustody: 'none', ReportCustody: 'none' },
  content: 'none',
  init: 'none',
  jobs: () => ({}),
  operatorOperations: () => [],
});
