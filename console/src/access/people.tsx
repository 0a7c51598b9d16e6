/**
 * The People page, which lists the users who have signed in through SSO. An administrator can offboard a
 * person here, after previewing the effects, and can undo that.
 */
import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import Checkbox from '@cloudscape-design/components/checkbox';
import FormField from '@cloudscape-design/components/form-field';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { quote } from '../api/command.ts';
import { lockholm, type PersonSummary, type RemovePersonResponse } from '../api/lockholm.ts';
import { useList } from '../api/queries.ts';
import { CodeBlock } from '../components/code.tsx';
import { Actions } from '../components/details.tsx';
import { ConfirmButton, calling, DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { ActionModal } from '../components/form.tsx';
import { Link } from '../components/link.tsx';
import { Loaded } from '../components/loaded.tsx';
import { notify } from '../components/notifications.tsx';
import { Page } from '../components/page.tsx';
import { Prose } from '../components/prose.tsx';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { Time, timeColumn } from '../components/time.tsx';

const columns: readonly Column<PersonSummary>[] = [
  {
    header: 'Name',
    value: ({ Name }) => Name,
    cell: ({ Name }) => (
      <Link to={`/activity?${new URLSearchParams({ show: 'all', range: 'month', person: Name })}`}>
        {Name}
      </Link>
    ),
  },
  { header: 'Status', value: ({ Removed }) => (Removed === undefined ? 'Active' : 'Removed') },
  timeColumn('First sign-in', ({ FirstSignIn }) => FirstSignIn),
  timeColumn('Last sign-in date', ({ LastSignIn }) => LastSignIn),
  { header: 'Subject', value: ({ Subject }) => Subject },
];

export function PeoplePage() {
  const list = useList(['people'], async (NextToken, signal) => {
    const page = await lockholm.call('ListPeople', { NextToken }, { signal });
    return { items: page.People, next: page.NextToken };
  });
  return (
    <Page
      title="People"
      description="People who have signed in with single sign-on (SSO). Choose a name to see that person’s events."
    >
      <ResourceTable
        title="People"
        list={list}
        idOf={({ Id }) => Id}
        selectionType="single"
        columns={columns}
        actions={([person]) => (
          <Actions>
            {person?.Removed !== undefined && <Readmit person={person} />}
            <DialogButton text="Remove" disabled={person === undefined}>
              {(onClose) => person && <RemovePerson person={person} onClose={onClose} />}
            </DialogButton>
          </Actions>
        )}
        empty="Nobody has signed in. To begin, run lockholm login with this server's address."
      />
    </Page>
  );
}

interface PersonProps {
  readonly person: PersonSummary;
}

const commandFor = ({ Name, Subject }: PersonSummary, ...options: readonly string[]): string =>
  ['lockholm account remove-person', `--subject=${quote(Subject)}`, ...options, '--', quote(Name)].join(' ');

const Readmit = ({ person }: PersonProps) => (
  <ConfirmButton
    text="Readmit"
    title={`Readmit ${person.Name}`}
    {...calling(lockholm, 'RemovePerson', { Id: person.Id, Undo: true }, `${person.Name} can sign in again.`)}
    command={commandFor(person, '--undo')}
  >
    This person can then sign in again. Ended sessions and deactivated keys stay as they are.
  </ConfirmButton>
);

/**
 * Repeats RemovePerson until no active access key is left, because one call deactivates only a limited number
 * of keys.
 */
async function removeCompletely(Id: string, Keep: readonly string[]): Promise<void> {
  for (;;) {
    const { Keys } = await lockholm.call('RemovePerson', { Id, Keep });
    if (Keys.every(({ Outcome }) => Outcome !== 'deactivated')) return;
  }
}

function RemovePerson({ person, onClose }: PersonProps & DialogProps) {
  const { Id, Name } = person;
  const [kept, setKept] = useState<readonly string[]>([]);
  const preview = useQuery({
    queryKey: ['removal', Id],
    queryFn: ({ signal }) => lockholm.call('RemovePerson', { Id, DryRun: true }, { signal }),
    gcTime: 0,
  });
  return (
    <ActionModal
      title={`Remove ${Name}`}
      size="large"
      submitText="Remove"
      disabled={preview.data === undefined}
      command={commandFor(person, ...(kept.length > 0 ? [`--keep ${kept.join()}`] : []))}
      onSubmit={() =>
        removeCompletely(Id, kept).then(() =>
          notify(
            `${Name} was removed. Disable this person at your identity provider too. To see again what was not revoked, choose Remove.`,
          ),
        )
      }
      onClose={onClose}
    >
      <Loaded query={preview}>{(effects) => <Effects {...effects} kept={kept} onKeep={setKept} />}</Loaded>
    </ActionModal>
  );
}

interface EffectsProps extends RemovePersonResponse {
  /** The ids of the access keys that are to stay active. */
  readonly kept: readonly string[];
  readonly onKeep: (kept: readonly string[]) => void;
}

function Effects({ Keys, Permissions, OtherAccounts, kept, onKeep }: EffectsProps) {
  const active = Keys.filter(({ Outcome }) => Outcome !== 'inactive');
  return (
    <SpaceBetween size="l">
      <Box>
        In the company's account, this ends all sessions of the person at once, and refuses new ones. In every
        account, it deactivates the long-term access keys that the person has created there. Credentials for
        an external key store are deleted.
      </Box>
      {active.length > 0 && (
        <FormField
          label="Keys to keep"
          description="Keep a key only if a program needs it, and replace it soon: this person may know its secret. Its current sessions end, and it can no longer create keys."
          stretch
        >
          {active.map(({ AccessKeyId: id, Principal, LastUsed }) => (
            <Checkbox
              key={id}
              checked={kept.includes(id)}
              onChange={({ detail }) =>
                onKeep(detail.checked ? [...kept, id] : kept.filter((each) => each !== id))
              }
              description={
                <>
                  {Principal},{' '}
                  {LastUsed === undefined ? (
                    'no recorded use'
                  ) : (
                    <>
                      last used <Time value={LastUsed} />
                    </>
                  )}
                </>
              }
            >
              {id}
            </Checkbox>
          ))}
        </FormField>
      )}
      {OtherAccounts.length > 0 && (
        <Alert type="warning">
          This person has also created keys in {OtherAccounts.join(', ')}. They keep working until an
          administrator of each account removes the person there.
        </Alert>
      )}
      {Permissions.length > 0 && (
        <Alert
          type="warning"
          header="Removal does not revoke the following. Check each item that this person may know or control."
        >
          {Permissions.map(({ Name, Why, Steps }) => (
            <div key={`${Name} ${Why}`}>
              <Box variant="p">
                {Name}: <Prose>{Why}</Prose>
              </Box>
              {Steps.length > 0 && <CodeBlock name="command">{Steps.join('\n')}</CodeBlock>}
            </div>
          ))}
        </Alert>
      )}
    </SpaceBetween>
  );
}
