/**
 * Offers to save the comparison page's answers about the deployment. The console has only a tenant's
 * permissions, so it can save only the account's jurisdiction. For the rest, it shows the command that the
 * operator runs on the server.
 *
 * The custody report adds up the jurisdictions that the account and the operator have declared, and neither
 * can remove those of the other. A change can therefore need both steps. The preview ends only when the
 * server's declarations equal the answers.
 */

import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { quoteForShell } from '../../../src/base/text/printable.ts';
import { UNKNOWN_JURISDICTION } from '../../../src/custody-rules/jurisdictions.ts';
import { jurisdictionListText, setUpText } from '../../../src/custody-rules/set-up-text.ts';
import { runnable } from '../api/command.ts';
import { type CompareEncryptionResponse, lockholm, type SetUp } from '../api/lockholm.ts';
import { useCall } from '../api/queries.ts';
import { CodeBlock } from '../components/code.tsx';
import { ErrorAlert } from '../components/error-alert.tsx';
import { useAction } from '../components/form.tsx';
import { Loading } from '../components/loaded.tsx';

interface SaveAnswersProps {
  /** The comparison for the deployment as it is declared. */
  readonly declared: CompareEncryptionResponse;
  /** The user's unsaved answers about the deployment. */
  readonly answers: SetUp;
  /** Whether it is known who runs the server. A command must not declare the assumption of a provider. */
  readonly hasRunner: boolean;
  readonly onChange: (answers: SetUp) => void;
  /** Reloads `declared`, and resolves with its deployment. */
  readonly refetch: () => Promise<SetUp | undefined>;
  /** Drops the answers. */
  readonly reset: () => void;
}

const without = (all: readonly string[], others: readonly string[]): readonly string[] =>
  all.filter((each) => !others.includes(each));
const isSameList = (a: readonly string[], b: readonly string[]): boolean =>
  without(a, b).length + without(b, a).length === 0;

/** Whether the declared deployment is the one that the answers describe. */
const isInForce = (answers: SetUp, declared: SetUp): boolean =>
  answers.RunBy === declared.RunBy &&
  answers.Machine === declared.Machine &&
  isSameList(answers.YourJurisdictions, declared.YourJurisdictions) &&
  (answers.RunBy === 'you'
    ? without(declared.OperatorJurisdictions, answers.YourJurisdictions).length === 0
    : isSameList(answers.OperatorJurisdictions, declared.OperatorJurisdictions)) &&
  (answers.Machine !== 'rented' || isSameList(answers.HostJurisdictions, declared.HostJurisdictions));

/** Names the hosting provider if the user has not, so that the preview and the command use the same name. */
export const withHost = (answers: SetUp): SetUp =>
  answers.Machine === 'rented' ? { ...answers, Host: answers.Host ?? 'Hosting company' } : answers;

export function SaveAnswers({ declared, answers, hasRunner, onChange, refetch, reset }: SaveAnswersProps) {
  const yours = answers.YourJurisdictions;
  const account = useCall(lockholm, 'GetAccountJurisdiction', {});
  const recorded = account.data?.Jurisdictions ?? declared.SetUp.YourJurisdictions;
  /** The account's own jurisdictions that the answers drop. The operator's command cannot remove them. */
  const dropped = without(recorded, yours);
  const canSave = dropped.length > 0 || without(yours, declared.SetUp.YourJurisdictions).length > 0;
  const command = dropped.length > 0 || !hasRunner ? undefined : declareCommand(withHost(answers), declared);

  async function finish(): Promise<SetUp | undefined> {
    const current = await refetch();
    if (current !== undefined && isInForce(answers, current)) reset();
    return current;
  }
  const save = useAction(async () => {
    const current = account.data && (await lockholm.call('GetAccountJurisdiction', {}));
    if (current && !isSameList(current.Jurisdictions, recorded))
      throw new Error('Your account’s jurisdiction has changed since it was loaded, so nothing was saved.');
    await lockholm.call('PutAccountJurisdiction', { Jurisdictions: yours });
    await finish();
  });
  const check = useAction(finish);
  if (account.isPending) return <Loading />;
  return (
    <Alert>
      <SpaceBetween size="xs">
        <div>
          <strong>This is a preview.</strong>{' '}
          {dropped.length > 0
            ? `Your account is declared to be under ${jurisdictionListText(dropped)}. To change that, choose Save jurisdiction.`
            : command === undefined
              ? `To get the command that saves these settings, choose ${hasRunner ? 'where the machine stands' : 'who runs this server'}.`
              : 'To save these settings, run the command below on the server. Without access to the server, you can save only your account’s jurisdiction.'}
        </div>
        {save.isSuccess && !canSave && (
          <div>Your account’s jurisdiction was saved, but the operator’s declarations still differ.</div>
        )}
        {answers.Machine === 'rented' && declared.SetUp.Host === undefined && (
          <HostField answers={answers} onChange={onChange} />
        )}
        {command && <CodeBlock name="command">{runnable(command)}</CodeBlock>}
        {save.error && <ErrorAlert error={save.error} />}
        {check.data && (
          <Alert type="warning" header="The server does not have these settings">
            {setUpText(check.data)}
          </Alert>
        )}
        <SpaceBetween direction="horizontal" size="xs">
          {command && (
            <Button variant="primary" loading={check.isPending} onClick={() => check.mutate()}>
              I have run the command
            </Button>
          )}
          {canSave && (
            <Button loading={save.isPending} onClick={() => save.mutate()}>
              Save jurisdiction
            </Button>
          )}
          <Button variant="link" onClick={reset}>
            Reset
          </Button>
        </SpaceBetween>
      </SpaceBetween>
    </Alert>
  );
}

/**
 * Asks for the hosting provider. Each change of the answers costs a query, so it waits for the whole name.
 */
function HostField({ answers, onChange }: Pick<SaveAnswersProps, 'answers' | 'onChange'>) {
  const [host, setHost] = useState(answers.Host ?? '');
  return (
    <FormField label="Hosting provider" description="The company that rents out or houses the machine.">
      <Input
        value={host}
        onChange={({ detail }) => setHost(detail.value)}
        onBlur={() => onChange({ ...answers, Host: host.trim() || undefined })}
      />
    </FormField>
  );
}

const FIRST_ACCOUNT = '000000000000';

/**
 * Returns the operator's command that declares these answers, or undefined if the machine's owner has not
 * been chosen.
 */
function declareCommand(
  setUp: SetUp,
  { Account: account, SetUp: declared }: CompareEncryptionResponse,
): string | undefined {
  const { RunBy, Machine, Host = '', OperatorJurisdictions, HostJurisdictions, YourJurisdictions } = setUp;
  if (Machine === 'undeclared') return undefined;
  // An omitted option would keep the list that was declared `before`.
  const option = (name: string, jurisdictions: readonly string[], before: readonly string[], party = '') =>
    jurisdictions.length + before.length > 0
      ? [name, party + (jurisdictions.join() || UNKNOWN_JURISDICTION)]
      : [];
  const ofOperator = (all: readonly string[]) =>
    option('--jurisdiction', all, declared.OperatorJurisdictions);
  const ofAccount = option('--jurisdiction', YourJurisdictions, declared.YourJurisdictions, `${account}=`);
  // If you run the server, the operator's jurisdictions are yours, unless others were declared for the
  // account.
  const hasOthers =
    without(declared.YourJurisdictions, [...YourJurisdictions, ...declared.OperatorJurisdictions]).length > 0;
  const runner =
    RunBy === 'you'
      ? [
          account === FIRST_ACCOUNT ? 'yes' : account,
          ...ofOperator(YourJurisdictions),
          ...(hasOthers ? ofAccount : []),
        ]
      : ['no', ...ofOperator(OperatorJurisdictions), ...ofAccount];
  // The first value is the answer to `--provider` for a machine that the operator owns.
  const machine =
    Machine === 'own'
      ? ['nobody']
      : [Host, ...option('--provider-jurisdiction', HostJurisdictions, declared.HostJurisdictions)];
  return ['lockholm', 'custody', 'declare', '--self-hosted', ...runner, '--provider', ...machine]
    .map(quoteForShell)
    .join(' ');
}
