/**
 * Shows the answer to one custody question ("can this person, company or government read this data?"): the
 * verdict, the recommended next step, and the access path as a diagram.
 */

import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import CopyToClipboard from '@cloudscape-design/components/copy-to-clipboard';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import Popover from '@cloudscape-design/components/popover';
import SegmentedControl from '@cloudscape-design/components/segmented-control';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { type ReactNode, useState } from 'react';
import { parseStep } from '../../../src/base/text/next-step.ts';
import { defineTerms } from '../../../src/custody-rules/levels.ts';
import { ALL_LIMITS } from '../../../src/custody-rules/limits.ts';
import type { AskCustodyResponse, Question } from '../api/lockholm.ts';
import { server } from '../api/server.ts';
import { RekeyStep } from '../buckets/rekey.tsx';
import { Prose } from '../components/prose.tsx';
import { PathDiagram, Steps } from './diagram.tsx';
import { Limit, Sentences, type Tone } from './verdict.tsx';

/** The labels for the three kinds of access, by their letters in the API. */
const questions: Readonly<Record<Question, string>> = {
  M: 'Obtain the key',
  U: 'Use the key',
  P: 'See the data in transit',
};

interface AnswerProps {
  readonly answer: AskCustodyResponse;
  /** The colour of the verdict. By default it follows the answer. */
  readonly tone?: Tone;
}

interface PanelProps extends AnswerProps {
  /** A caption that names the potential reader and the data. */
  readonly about: string;
  /** A link or button below the path. */
  readonly action?: ReactNode;
  /** Text that replaces the next step if the answer depends on assumptions about the deployment. */
  readonly onAssumption?: string;
  /** Set in a report for printing, where no button can reveal the side effects of the next step. */
  readonly isPrinted?: boolean;
}

/** Shows the verdict, its reason and the next step. A button reveals its commands and side effects. */
export function AnswerPanel({
  answer,
  tone = answer.Level,
  about,
  action,
  onAssumption,
  isPrinted,
}: PanelProps) {
  const { Answer, Because, Noticed, Assumed, Supposed } = answer;
  const { Next, After, Steps, Impact } =
    Assumed && onAssumption ? { Next: onAssumption, After: undefined, Steps: [], Impact: [] } : answer;
  const [hasSteps, showSteps] = useState(false);
  const impact = hasSteps || isPrinted ? Impact : [];
  return (
    <div className="panel">
      <div>
        <p className="small">
          {Supposed.length > 0 ? 'What if: ' : Assumed && 'Assuming the worst case: '}
          {about}
        </p>
        <p className="headline">
          <strong className={tone}>{Answer}.</strong> {Because} {Noticed}
        </p>
        {answer.Caveats.length > 0 && <Sentences all={answer.Caveats} />}
        {answer.Limit && <Limit text={answer.Limit.replace(ALL_LIMITS, '')} />}
        {Assumed && !onAssumption && (
          <p>
            <Prose>{Assumed}</Prose>
          </p>
        )}
        {defineTerms([Because, ...answer.Caveats, Next, ...impact]).map((text) => (
          <div key={text} className="small">
            {isPrinted ? (
              text
            ) : (
              <Popover dismissAriaLabel="Close" content={text}>
                Definitions
              </Popover>
            )}
          </div>
        ))}
        {action}
      </div>
      {Next !== '' && (
        <div>
          <p className="small">Next step</p>
          <p>
            <Prose>{Next}</Prose>{' '}
            {After && (
              <>
                The answer then becomes <strong className={After.Level}>{After.Answer}</strong>.
              </>
            )}
          </p>
          {impact.length < Impact.length && <p className="small">The steps have side effects.</p>}
          {hasSteps && After?.Limit && !answer.Limit && <Limit text={After.Limit.replace(ALL_LIMITS, '')} />}
          {impact.length > 0 && (
            <>
              <p>
                <strong>Before you start:</strong>
              </p>
              <ul>
                {impact.map((each) => (
                  <li key={each}>
                    <Prose>{each}</Prose>
                  </li>
                ))}
              </ul>
            </>
          )}
          {Steps.length + Impact.length > 0 && (
            <Button variant="primary" ariaExpanded={hasSteps} onClick={() => showSteps(!hasSteps)}>
              {hasSteps ? 'Hide the steps' : 'Show the steps'}
            </Button>
          )}
          {hasSteps && <StepList steps={Steps} />}
        </div>
      )}
    </div>
  );
}

/** Shows the access path behind an answer, as a diagram and as numbered steps. */
export function Proof({ answer: { Diagrams = [], Notes }, tone }: AnswerProps) {
  const [chosen, choose] = useState<string>();
  const diagram = Diagrams.find(({ Question }) => Question === chosen) ?? Diagrams[0];
  if (diagram === undefined) return null;
  return (
    <SpaceBetween size="m">
      <PathDiagram key={diagram.Question} diagram={diagram} tone={tone === 'yours' ? tone : diagram.Level} />
      {Diagrams.length > 1 && (
        <div className="centered">
          <SegmentedControl
            label="Type of access"
            selectedId={diagram.Question}
            options={Diagrams.map(({ Question }) => ({ id: Question, text: questions[Question] }))}
            onChange={({ detail }) => choose(detail.selectedId)}
          />
        </div>
      )}
      {diagram.Nodes.length > 2 && (
        <div>
          <Box variant="h3" tagOverride="h2">
            Step by step
          </Box>
          <Steps diagram={diagram} withBasis={false} />
          <ExpandableSection headerText="Evidence for each step">
            <Steps diagram={diagram} withBasis />
            <Sentences all={Notes} />
          </ExpandableSection>
        </div>
      )}
    </SpaceBetween>
  );
}

/**
 * Precedes a `lockholm` command with the line that puts it on the PATH, if the server runs from a Git clone.
 */
const withExports = (step: string) =>
  server.exports && step.startsWith('lockholm ') ? [server.exports, step] : [step];

export const StepList = ({ steps }: { readonly steps: readonly string[] }) => (
  <ol className="advice">
    {[...new Set(steps.flatMap(withExports))].map(parseStep).map(({ instruction, command }) => (
      <li key={instruction + command}>
        <Prose>{instruction}</Prose>
        {instruction !== '' && command !== '' && ' '}
        {command !== '' && (
          <CopyToClipboard
            variant="inline"
            textToCopy={command}
            textToDisplay={<code>{command}</code>}
            copyButtonAriaLabel={`Copy ${command}`}
            copySuccessText="Copied"
            copyErrorText="The browser refused to copy"
          />
        )}
        <RekeyStep command={command} />
      </li>
    ))}
  </ol>
);
