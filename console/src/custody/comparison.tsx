/**
 * The page that compares the encryption options, by showing who could read the data with each option, and
 * explains the selected answer.
 */

import Button from '@cloudscape-design/components/button';
import Select from '@cloudscape-design/components/select';
import { useRef, useState } from 'react';
import { firstConcern, rowSpanOf, WHY_HSMS_DO_NOT_HELP } from '../../../src/custody-rules/levels.ts';
import { isUndeclared } from '../../../src/custody-rules/set-up-text.ts';
import type { CompareEncryptionResponse, SetUp } from '../api/lockholm.ts';
import { LinkButton } from '../components/link.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { AnswerPanel, Proof } from './answer.tsx';
import { type Cell, OptionTable, PRICES } from './encryption-options.tsx';
import { useCustody } from './queries.ts';
import { custodyPath } from './question.ts';
import { SaveAnswers, withHost } from './save-answers.tsx';
import { SetUpQuestions } from './set-up.tsx';
import { Assumptions, Legend, Limit, Warnings } from './verdict.tsx';
import './comparison.css';

export function ComparisonPage() {
  const declared = useCustody('CompareEncryption', {});
  const refetch = async () => (await declared.refetch()).data?.SetUp;
  return (
    <Page title="Who can read your data without your cooperation?">
      <Loaded query={declared}>{(found) => <Preview declared={found} refetch={refetch} />}</Loaded>
    </Page>
  );
}

interface PreviewProps {
  /** The comparison for the deployment as the operator has declared it. */
  readonly declared: CompareEncryptionResponse;
  readonly refetch: () => Promise<SetUp | undefined>;
}

function Preview({ declared, refetch }: PreviewProps) {
  const [answers, setAnswers] = useState<SetUp>();
  const [isRunnerChosen, setRunnerChosen] = useState(false);
  const hasRunner = isRunnerChosen || !isUndeclared(declared.SetUp);
  function reset(): void {
    setAnswers(undefined);
    setRunnerChosen(false);
  }
  const supposed = answers && withHost(answers);
  const shown = useCustody('CompareEncryption', { SetUp: supposed });
  return (
    <div className="custody comparison">
      <SetUpQuestions
        setUp={answers ?? declared.SetUp}
        hasRunner={hasRunner}
        onChange={setAnswers}
        onRunnerChosen={() => setRunnerChosen(true)}
      />
      {answers && (
        <SaveAnswers
          declared={declared}
          answers={answers}
          hasRunner={hasRunner}
          onChange={setAnswers}
          refetch={refetch}
          reset={reset}
        />
      )}
      {declared.Warnings.length > 0 && <Warnings all={declared.Warnings} />}
      <p className="conclusion">{shown.data?.Conclusion}</p>
      <Loaded query={shown}>
        {(found) => <Comparison key={JSON.stringify(found.SetUp)} comparison={found} setUp={supposed} />}
      </Loaded>
    </div>
  );
}

function Comparison({
  comparison,
  setUp,
}: {
  readonly comparison: CompareEncryptionResponse;
  readonly setUp: SetUp | undefined;
}) {
  const { Parties, Options } = comparison;
  const [chosen, setChosen] = useState<Cell>({ row: 0, column: firstConcern(comparison) });
  const [shown, show] = useState<'path' | 'assumptions'>();
  const toggle = (part: typeof shown) => show(shown === part ? undefined : part);
  const panel = useRef<HTMLDivElement>(null);
  function choose(cell: Cell): void {
    setChosen(cell);
    panel.current?.scrollIntoView({ block: 'nearest' });
  }
  const { Actor: who = '', Name: name = '' } = Parties[chosen.column] ?? {};
  const { Subject = '', Name: option = '' } = Options[chosen.row] ?? {};
  // The number of further options whose cells are merged with the selected cell.
  const below = rowSpanOf(Options, chosen.row, chosen.column) - 1;
  const others = below === 0 ? '' : ` and the ${below === 1 ? 'option' : `${below} options`} below it`;
  const asked = useCustody('AskCustody', { Who: who, Subject, SetUp: setUp, WithDiagrams: true });
  const options = Parties.map(({ Name }, column) => ({ value: String(column), label: Name }));
  return (
    <>
      <div className="party-choice">
        <Select
          ariaLabel="Who could read it"
          inlineLabelText="Who"
          options={options}
          selectedOption={options[chosen.column] ?? null}
          onChange={({ detail }) => setChosen({ row: 0, column: Number(detail.selectedOption.value) })}
        />
      </div>
      <div className="options-frame">
        <OptionTable comparison={comparison} chosen={chosen} choose={choose} />
      </div>
      <Limit />
      <div ref={panel} className="chosen" aria-live="polite">
        <Loaded query={asked}>
          {(answer) => (
            <AnswerPanel
              key={`${who} ${Subject}`}
              answer={answer}
              onAssumption="Answer the questions at the top. Until then, this answer assumes the worst case."
              about={`${name}, with “${option}”${others}`}
              action={
                <Button variant="inline-link" ariaExpanded={shown === 'path'} onClick={() => toggle('path')}>
                  {shown === 'path' ? 'Hide the path' : 'Show the path'}
                </Button>
              }
            />
          )}
        </Loaded>
      </div>
      {shown === 'path' && asked.data && (
        <div className="path">
          <Proof key={`${who} ${Subject}`} answer={asked.data} />
        </div>
      )}
      <Legend />
      <p className="small">{WHY_HSMS_DO_NOT_HELP}</p>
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
            Ask about others
          </LinkButton>
        )}
      </footer>
      {shown === 'assumptions' && <Assumptions more={comparison.Supposed} />}
    </>
  );
}
