/** The first screen: which way to encrypt keeps whom out, and why. */
import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Select from '@cloudscape-design/components/select';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useMutation } from '@tanstack/react-query';
import { useRef, useState } from 'react';
import { isSafe, rowSpanOf } from '../../../src/core/levels.ts';
import { isAccessDenied } from '../api/error.ts';
import { type CompareEncryptionResponse, lockholm, type SetUp } from '../api/lockholm.ts';
import { ErrorAlert } from '../components/error-alert.tsx';
import { LinkButton } from '../components/link.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { AnswerPanel, Proof } from '../custody/answer.tsx';
import { useCustody } from '../custody/queries.ts';
import { custodyPath } from '../custody/question.ts';
import { SetUpSentence } from '../custody/set-up.tsx';
import { Assumptions, Legend, Warnings } from '../custody/verdict.tsx';
import { type Cell, PRICES, WayTable } from '../custody/ways.tsx';
import './home.css';

const NOT_ALLOWED =
  'You are signed in, but may not see who could read this account’s data. Other pages need other permissions.';

export default function HomePage() {
  const declared = useCustody('CompareEncryption', {});
  return (
    <Page
      title="Can they read your data without you?"
      description={isAccessDenied(declared.error) && NOT_ALLOWED}
    >
      <Loaded query={declared}>
        {(found) => <FirstScreen declared={found} reload={declared.refetch} />}
      </Loaded>
    </Page>
  );
}

interface ScreenProps {
  readonly declared: CompareEncryptionResponse;
  readonly reload: () => Promise<unknown>;
}

function FirstScreen({ declared, reload }: ScreenProps) {
  const [supposed, suppose] = useState<SetUp>();
  const record = useMutation({
    async mutationFn(Laws: readonly string[]) {
      await lockholm.call('PutAccountLaw', { Laws });
      await reload();
      suppose(undefined);
    },
  });
  const hasNewLaw = supposed !== undefined && supposed.YourLaws.join() !== declared.SetUp.YourLaws.join();
  return (
    <div className="custody first-screen">
      <SetUpSentence setUp={supposed ?? declared.SetUp} onChange={suppose} />
      {record.error && <ErrorAlert error={record.error} />}
      {declared.Warnings.length > 0 && <Warnings all={declared.Warnings} />}
      {supposed && (
        <Alert
          action={
            <SpaceBetween direction="horizontal" size="xs">
              {hasNewLaw && (
                <Button loading={record.isPending} onClick={() => record.mutate(supposed.YourLaws)}>
                  Record our law
                </Button>
              )}
              <Button onClick={() => suppose(undefined)}>Reset</Button>
            </SpaceBetween>
          }
        >
          <strong>What if: nothing has been changed.</strong> You can record your own law. The operator
          declares the rest.
        </Alert>
      )}
      {supposed ? (
        <Supposed key={JSON.stringify(supposed)} setUp={supposed} />
      ) : (
        <Comparison key={JSON.stringify(declared.SetUp)} comparison={declared} />
      )}
    </div>
  );
}

const Supposed = ({ setUp }: { readonly setUp: SetUp }) => (
  <Loaded query={useCustody('CompareEncryption', { SetUp: setUp })}>
    {(found) => <Comparison comparison={found} setUp={setUp} />}
  </Loaded>
);

function Comparison({
  comparison,
  setUp,
}: {
  readonly comparison: CompareEncryptionResponse;
  readonly setUp?: SetUp;
}) {
  const { Parties, Ways, Conclusion } = comparison;
  // The first answer is about a party that the conclusion advises against, so that both name the same way.
  const government = Parties.findIndex(
    ({ Actor }, column) => Actor.startsWith('authority:') && !isSafe(Ways[0]?.Ratings[column]?.Level ?? 'no'),
  );
  const [chosen, setChosen] = useState<Cell>({ row: 0, column: Math.max(government, 0) });
  const [shown, show] = useState<'path' | 'assumptions'>();
  const toggle = (part: typeof shown) => show(shown === part ? undefined : part);
  const panel = useRef<HTMLDivElement>(null);
  function choose(cell: Cell): void {
    setChosen(cell);
    panel.current?.scrollIntoView({ block: 'nearest' });
  }
  const { Actor: who = '', Name: name = '' } = Parties[chosen.column] ?? {};
  const { Subject = '', Name: way = '' } = Ways[chosen.row] ?? {};
  const below = rowSpanOf(Ways, chosen.row, chosen.column) - 1;
  const others = below === 0 ? '' : ` and the ${below === 1 ? 'way' : `${below} ways`} below it`;
  const asked = useCustody('AskCustody', { Who: who, Subject, SetUp: setUp, WithDiagrams: true });
  const options = Parties.map(({ Name }, column) => ({ value: String(column), label: Name }));
  return (
    <>
      <p className="conclusion">{Conclusion}</p>
      <div className="party-choice">
        <Select
          ariaLabel="Party"
          inlineLabelText="Who"
          options={options}
          selectedOption={options[chosen.column] ?? null}
          onChange={({ detail }) => setChosen({ row: 0, column: Number(detail.selectedOption.value) })}
        />
      </div>
      <WayTable comparison={comparison} choice={{ chosen, choose }} />
      <div ref={panel} className="chosen" aria-live="polite">
        <Loaded query={asked}>
          {(answer) => (
            <AnswerPanel
              key={`${who} ${Subject}`}
              answer={answer}
              about={`${name}, with “${way}”${others}`}
              action={
                <Button variant="inline-link" ariaExpanded={shown === 'path'} onClick={() => toggle('path')}>
                  {shown === 'path' ? 'Hide the path' : 'Show the path'}
                </Button>
              }
            />
          )}
        </Loaded>
      </div>
      {shown === 'path' && asked.data && <Proof key={`${who} ${Subject}`} answer={asked.data} />}
      <Legend />
      <footer>
        <span className="small">{PRICES}</span>
        <Button
          variant="inline-link"
          ariaExpanded={shown === 'assumptions'}
          onClick={() => toggle('assumptions')}
        >
          What the answers assume
        </Button>
        {setUp === undefined && (
          <LinkButton variant="inline-link" to={custodyPath({ subject: Subject, who })}>
            More parties
          </LinkButton>
        )}
      </footer>
      {shown === 'assumptions' && <Assumptions more={comparison.Supposed} />}
    </>
  );
}
