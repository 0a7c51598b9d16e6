/**
 * The custody page of one key, bucket, object or volume. It shows which people, companies and governments
 * could read the resource and how, and lets the user simulate changes.
 */
import Alert from '@cloudscape-design/components/alert';
import Container from '@cloudscape-design/components/container';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import Toggle from '@cloudscape-design/components/toggle';
import { useRef } from 'react';
import { quote, runnable } from '../api/command.ts';
import { hasCode } from '../api/error.ts';
import type { DescribeCustodyResponse } from '../api/lockholm.ts';
import { CodeBlock } from '../components/code.tsx';
import { ErrorAlert } from '../components/error-alert.tsx';
import { Link } from '../components/link.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { AnswerPanel, Proof } from './answer.tsx';
import { useCustody } from './queries.ts';
import { allChanges, changes, inputOf, parents, type Question, useQuestion } from './question.ts';
import { Readers } from './readers.tsx';
import { AskForm } from './subjects.tsx';
import { Assumptions, capitalize, Legend, Limit, Palette, Sentences, toneOf, Warnings } from './verdict.tsx';

export function SubjectPage() {
  const [question] = useQuestion();
  const today = useCustody('DescribeCustody', inputOf({ ...question, supposed: [] }));
  const subject = today.data?.Subject;
  if (hasCode(today.error, 'EmptyBucketException'))
    return <EmptyBucketPage bucket={question.subject.replace('s3://', '').split('/')[0] ?? ''} />;
  return (
    <Page
      title={`Who can read ${subject?.Label ?? question.subject} without your cooperation?`}
      description={subject && capitalize(subject.About)}
      parents={parents}
    >
      <Loaded query={today}>{(described) => <Explorer today={described} />}</Loaded>
      {hasCode(today.error, 'ValidationException') && <AskForm key={question.subject} />}
    </Page>
  );
}

/**
 * The page for an empty bucket. The server returns an error for such a bucket, but users often ask right
 * after creating one, so the page explains what to do.
 */
const EmptyBucketPage = ({ bucket }: { readonly bucket: string }) => (
  <Page title={`Who can read s3://${bucket} without your cooperation?`} parents={parents}>
    <Alert header="This bucket is empty">
      The answer depends on the keys of its objects. Upload one, or ask about the default key that{' '}
      <Link to={`/buckets/${bucket}`} variant="primary">
        the bucket’s page
      </Link>{' '}
      names.
    </Alert>
  </Page>
);

/** The body of the page. `today` has the answers without any simulated change. */
function Explorer({ today }: { readonly today: DescribeCustodyResponse }) {
  const [question, change] = useQuestion();
  const { supposed } = question;
  // The default is the first listed reader or, failing that, external principals.
  const who = question.who || (today.Readers[0]?.Actor ?? 'external-principals');
  const asked = useCustody('AskCustody', { ...inputOf(question), Who: who, WithDiagrams: true });
  const described = useCustody('DescribeCustody', inputOf(question));
  const headline = useRef<HTMLDivElement>(null);
  const { Readers: readers } = described.data ?? today;
  const reader = readers.find(({ Actor }) => Actor === who);
  // Access by the account's own side is not a risk, so it gets a neutral colour.
  const yours = reader?.Group === 'yours' && { tone: toneOf(reader) };
  function choose(next: string): void {
    change({ who: next });
    headline.current?.scrollIntoView({ block: 'nearest' });
  }
  return (
    <Palette>
      {today.Warnings.length > 0 && <Warnings all={today.Warnings} />}
      <Container>
        <SpaceBetween size="m">
          {described.error && <ErrorAlert error={described.error} onRetry={() => void described.refetch()} />}
          <Readers
            readers={readers}
            today={today.Readers}
            isStale={!described.data}
            who={who}
            onChoose={choose}
          />
          <Limit />
          <fieldset className="what-if">
            <legend>What if</legend>
            {allChanges.map((name) => (
              <Toggle
                key={name}
                checked={supposed.includes(name)}
                onChange={({ detail }) =>
                  change({
                    supposed: detail.checked ? [...supposed, name] : supposed.filter((each) => each !== name),
                  })
                }
              >
                {changes[name]}
              </Toggle>
            ))}
          </fieldset>
          {supposed.length > 0 && described.data && <Supposed all={described.data.Supposed} />}
        </SpaceBetween>
      </Container>
      <Container>
        <div className="answer">
          <div ref={headline} className="announcement" aria-live="polite">
            <Loaded query={asked}>
              {(answer) => <AnswerPanel answer={answer} about={reader?.Name ?? 'The answer'} {...yours} />}
            </Loaded>
          </div>
          {asked.data && <Proof key={JSON.stringify(question)} answer={asked.data} {...yours} />}
        </div>
      </Container>
      <Container header={<Header>Basis of the answers</Header>}>
        <Sentences all={today.Notes} />
        {basisOf(today).map(([title, all]) => (
          <ExpandableSection key={title} headerText={title}>
            <Sentences all={all} />
          </ExpandableSection>
        ))}
        <ExpandableSection headerText="What the answers assume">
          <Legend />
          <Assumptions more={[]} />
        </ExpandableSection>
        <ExpandableSection headerText="Equivalent command">
          <CodeBlock name="command">{runnable(commandOf({ ...question, who }))}</CodeBlock>
        </ExpandableSection>
      </Container>
    </Palette>
  );
}

/** Lists the changes that are being simulated. */
const Supposed = ({ all }: { readonly all: readonly string[] }) => (
  <Alert header="This is a simulation. Nothing has been changed.">{all.join(' ')}</Alert>
);

/** Returns the titled lists of evidence behind the answers, without the empty lists. */
const basisOf = ({ Exposures, Declared }: DescribeCustodyResponse) =>
  Object.entries({
    'Who could have copied the key': Exposures,
    'What the operator has declared': Declared,
  }).filter(([, all]) => all.length > 0);

function commandOf(question: Question): string {
  const { Subject, WhatIf, Stopped } = inputOf(question);
  const options = [...(Stopped ? ['--stopped'] : []), ...(WhatIf.length > 0 ? ['--what-if', ...WhatIf] : [])];
  // These two values come from the URL, and must not be parsed as options.
  const operands = [question.who, Subject];
  const named = ['--profile', 'PROFILE', ...options];
  const words = operands.some((word) => word.startsWith('-'))
    ? [...named, '--', ...operands]
    : [...operands, ...named];
  return ['lockholm', 'custody', 'ask', ...words].map(quote).join(' ');
}
