/**
 * Offers to save the comparison page's answers about the deployment. The console has only a tenant's
 * permissions, so it can save only the account's jurisdiction. For the rest, it shows the command that the
 * operator runs on the server.
 */
import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { quoteForShell } from '../../../src/base/text/printable.ts';
import { type CompareEncryptionResponse, lockholm, type SetUp } from '../api/lockholm.ts';
import { server } from '../api/server.ts';
import { CodeBlock } from '../components/code.tsx';
import { ErrorAlert } from '../components/error-alert.tsx';

interface SaveAnswersProps {
  /** The comparison for the deployment as the operator has declared it. */
  readonly declared: CompareEncryptionResponse;
  /** The user's unsaved answers about the deployment. */
  readonly answers: SetUp;
  /** Drops the answers, and shows what is declared now. */
  readonly reload: () => Promise<void>;
}

export function SaveAnswers({ declared, answers, reload }: SaveAnswersProps) {
  const [host, setHost] = useState('');
  const record = useMutation({
    async mutationFn() {
      await lockholm.call('PutAccountJurisdiction', { Jurisdictions: answers.YourJurisdictions });
      await reload();
    },
  });
  const hasNewJurisdiction = answers.YourJurisdictions.join() !== declared.SetUp.YourJurisdictions.join();
  const command = declareCommand(
    { ...answers, Host: answers.Host ?? (host.trim() || undefined) },
    declared.Account,
  );
  return (
    <Alert>
      <SpaceBetween size="xs">
        <div>
          <strong>This is a preview.</strong>{' '}
          {command === undefined
            ? 'To get the command that saves these settings, choose where the machine stands.'
            : 'To save these settings, run the command below on the server. Without access to the server, you can save only your account’s jurisdiction.'}
        </div>
        {answers.Machine === 'rented' && answers.Host === undefined && (
          <FormField label="Hosting provider" description="The company that rents out or houses the machine.">
            <Input value={host} onChange={({ detail }) => setHost(detail.value)} />
          </FormField>
        )}
        {command && <CodeBlock name="command">{[server.exports ?? [], command].flat().join('\n')}</CodeBlock>}
        {record.error && <ErrorAlert error={record.error} />}
        <SpaceBetween direction="horizontal" size="xs">
          {command && (
            <Button variant="primary" onClick={reload}>
              I have run the command
            </Button>
          )}
          {hasNewJurisdiction && (
            <Button loading={record.isPending} onClick={() => record.mutate()}>
              Save jurisdiction
            </Button>
          )}
          <Button variant="link" onClick={reload}>
            Reset
          </Button>
        </SpaceBetween>
      </SpaceBetween>
    </Alert>
  );
}

const FIRST_ACCOUNT = '000000000000';

/**
 * Returns the operator's command that declares these answers, or undefined if the machine's owner has not
 * been chosen.
 */
function declareCommand(setUp: SetUp, account: string): string | undefined {
  const {
    RunBy,
    Machine,
    Host = 'Hosting company',
    OperatorJurisdictions,
    HostJurisdictions,
    YourJurisdictions,
  } = setUp;
  if (Machine === 'undeclared') return undefined;
  const option = (name: string, jurisdictions: readonly string[], party = '') =>
    jurisdictions.length > 0 ? [name, party + jurisdictions.join()] : [];
  const runner =
    RunBy === 'you'
      ? [account === FIRST_ACCOUNT ? 'yes' : account, ...option('--jurisdiction', YourJurisdictions)]
      : [
          'no',
          ...option('--jurisdiction', OperatorJurisdictions),
          ...option('--jurisdiction', YourJurisdictions, `${account}=`),
        ];
  // The first value is the answer to `--provider` for a machine that the operator owns.
  const machine =
    Machine === 'own' ? ['nobody'] : [Host, ...option('--provider-jurisdiction', HostJurisdictions)];
  return ['lockholm', 'custody', 'declare', '--self-hosted', ...runner, '--provider', ...machine]
    .map(quoteForShell)
    .join(' ');
}
