/** The answer to one question: a sentence, the path as a picture, and what stops it. */
import Box from '@cloudscape-design/components/box';
import ColumnLayout from '@cloudscape-design/components/column-layout';
import CopyToClipboard from '@cloudscape-design/components/copy-to-clipboard';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import Icon from '@cloudscape-design/components/icon';
import SegmentedControl from '@cloudscape-design/components/segmented-control';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import type { AskCustodyResponse, Question } from '../api/lockholm.ts';
import { PathDiagram, Steps } from './diagram.tsx';
import { capitalize, Sentences, type Tone, verdicts } from './verdict.tsx';

const questions: Readonly<Record<Question, string>> = {
  M: 'Take the key',
  U: 'Have it decrypted',
  P: 'Watch it pass',
};

interface AnswerProps {
  readonly answer: AskCustodyResponse;
  /** Access is not a danger if the actor owns the data. */
  readonly isOwner: boolean;
}

export function Headline({ answer, isOwner }: AnswerProps) {
  const { tone, icon } = verdicts[answer.Ability];
  return (
    <div className={`headline ${isOwner ? 'own' : tone}`}>
      <Icon name={icon} size="big" />
      <div>
        <h2>
          {answer.Stopped && answer.Supposed === undefined && 'Hypothetically: '}
          {answer.Answer}
        </h2>
        <p>
          {capitalize(answer.Because)} {answer.Noticed}
        </p>
      </div>
    </div>
  );
}

export function Answer({ answer, isOwner }: AnswerProps) {
  const { Diagrams = [], Notes } = answer;
  const [chosen, choose] = useState<string>();
  const diagram = Diagrams.find(({ Question }) => Question === chosen) ?? Diagrams[0];
  if (diagram === undefined) return null;
  const tone: Tone = isOwner ? 'own' : verdicts[diagram.Ability].tone;
  const hasSteps = diagram.Nodes.length > 2;
  return (
    <SpaceBetween size="m">
      <PathDiagram key={diagram.Question} diagram={diagram} tone={tone} medium="screen" />
      {Diagrams.length > 1 && (
        <div className="centered">
          <SegmentedControl
            label="Way to read it"
            selectedId={diagram.Question}
            options={Diagrams.map(({ Question }) => ({ id: Question, text: questions[Question] }))}
            onChange={({ detail }) => choose(detail.selectedId)}
          />
        </div>
      )}
      <ColumnLayout columns={hasSteps ? 2 : 1} variant="text-grid">
        {hasSteps && (
          <div>
            <Box variant="h3">{diagram.Ability === 'no' ? 'What it would take' : 'Step by step'}</Box>
            <Steps diagram={diagram} withBasis={false} />
          </div>
        )}
        <div>
          <Box variant="h3">What stops it</Box>
          <Advice answer={answer} />
        </div>
      </ColumnLayout>
      {Notes.length > 0 && (
        <div className="small">
          <Sentences all={Notes} />
        </div>
      )}
      {hasSteps && (
        <ExpandableSection headerText="How each step is known">
          <Steps diagram={diagram} withBasis />
        </ExpandableSection>
      )}
    </SpaceBetween>
  );
}

/** The server writes commands in lower case, and work by hand as sentences. */
export const Advice = ({ answer: { Stops, Steps: steps } }: Pick<AnswerProps, 'answer'>) => (
  <>
    <p className="stops">{Stops}</p>
    {steps.length > 0 && (
      <ol className="advice">
        {[...new Set(steps)].map((step) => (
          <li key={step}>
            {/^[A-Z]/.test(step) ? (
              step
            ) : (
              <CopyToClipboard
                variant="inline"
                textToCopy={step}
                textToDisplay={<code>{step}</code>}
                copyButtonAriaLabel={`Copy ${step}`}
                copySuccessText="Copied"
                copyErrorText="The browser refused to copy"
              />
            )}
          </li>
        ))}
      </ol>
    )}
  </>
);
