/**
 * DeclareHsmMachine, an operation of the `lockholm` service. A tenant uses it to declare which hosting
 * provider runs one of its HSM machines. The declaration affects only the custody report for that account.
 */

import { isDeepStrictEqual } from 'node:util';
import type * as model from '@lockholm/base/aws/shapes/lockholm';
import { ServiceError, validationError } from '@lockholm/base/errors';
import { OWN_PREMISES, parseJurisdiction, unknownJurisdiction } from '@lockholm/custody-rules/jurisdictions';
import { operationsOf } from '@lockholm/platform/service/operation';
import { noResource } from '@lockholm/platform/service/resolvers';
import { type MachineProvider, tenantMachineTable } from '../../model/machine.ts';
import type { MachineParts } from './manage.ts';
import { requireOwnCaller } from './own-caller.ts';

/** The most hosting providers that a machine can have had. All of them stay on record. */
const MAX_PROVIDERS = 8;
/** The most earlier addresses that are recorded as the account's own hardware. Older ones count as rented. */
const MAX_OWN_ADDRESSES = 64;
const operation = operationsOf<typeof model, Pick<MachineParts, 'rows' | 'live'>>();

/** Declares the hosting provider of a machine at its current address. */
export const declareHsmMachine = operation('DeclareHsmMachine', {
  on: noResource,
  accepts: 'all',
  readOnly: false,
  audit: ['MachineId', 'Provider', 'Jurisdictions'],
  async run({ MachineId: id, Provider: name, Jurisdictions = [] }, call, _, { rows, live }) {
    requireOwnCaller(call, live.current.signInAccount);
    if (/\p{Cc}/u.test(name)) throw validationError('Provider has a control character.');
    if (name === OWN_PREMISES && Jurisdictions.length > 0)
      throw validationError(
        'A machine of your own has the jurisdictions of your account. Leave out Jurisdictions.',
      );
    const stored = await rows.get(tenantMachineTable, `${call.account}/${id}`);
    if (stored === undefined)
      throw new ServiceError(
        'NotFoundException',
        `The account has no machine ${id}. To list them: lockholm machine list --profile NAME`,
      );
    const { host, providers: before = [] } = stored.value;
    const declared = {
      name,
      jurisdictions: [...new Set(Jurisdictions.map(jurisdictionOf))],
      host,
      by: call.caller.arn,
      time: call.time,
    };
    const last = before.at(-1);
    const isSame = last && isDeepStrictEqual({ ...last, time: call.time }, declared);
    const providers = isSame ? before : [...formerProviders(before, declared), declared];
    if (providers.filter((each) => !isOwn(each)).length > MAX_PROVIDERS)
      throw new ServiceError(
        'LimitExceededException',
        `A machine can have had ${MAX_PROVIDERS} providers. Add a new machine instead.`,
      );
    await call.commit(tenantMachineTable.update(stored, { ...stored.value, providers }));
  },
});

function jurisdictionOf(text: string) {
  const jurisdiction = parseJurisdiction(text);
  if (jurisdiction === undefined) throw validationError(`${unknownJurisdiction(text)}.`);
  return jurisdiction;
}

const isOwn = ({ name }: MachineProvider): boolean => name === OWN_PREMISES;

/**
 * Returns the earlier declarations that stay on record after a new one, each with the time at which it ended.
 * At the same address, a declaration of the same provider or of the account's own hardware is dropped.
 */
function formerProviders(before: readonly MachineProvider[], { name, host, time }: MachineProvider) {
  const kept = before.filter((each) => each.host !== host || (each.name !== name && !isOwn(each)));
  const dropped = kept.filter(isOwn).slice(0, -MAX_OWN_ADDRESSES);
  return kept.filter((each) => !dropped.includes(each)).map((each) => ({ until: time, ...each }));
}
