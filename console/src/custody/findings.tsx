/**
 * Shows the findings of the account's custody report (risks to its data), and the advice for the first one.
 */

import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import { Fragment, useState } from 'react';
import type { Finding, ListCustodyFindingsResponse } from '../api/lockholm.ts';
import { Link } from '../components/link.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Prose } from '../components/prose.tsx';
import { AnswerPanel } from './answer.tsx';
import { useCustody } from './queries.ts';
import { custodyPath } from './question.ts';
import { capitalize } from './verdict.tsx';

import './findings.css';

/** How many resources a finding lists at first, and how many more each click adds. */
const FIRST_NAMES = 3;
const MORE_NAMES = 100;

/** Merges identical findings from several result pages, and sorts them by rank. */
export function mergeFindings(pages: readonly ListCustodyFindingsResponse[]): readonly Finding[] {
  const alike = Map.groupBy(
    pages.flatMap(({ Findings }) => Findings),
    ({ Rank, Text }) => `${Rank} ${Text}`,
  );
  return [...alike.values()]
    .flatMap((same) =>
      same.slice(0, 1).map((first) => ({ ...first, Subjects: same.flatMap(({ Subjects }) => Subjects) })),
    )
    .sort((a, b) => a.Rank - b.Rank);
}

interface FindingProps {
  readonly finding: Finding;
  /** The short display names of resources, by their full names. */
  readonly labels: ReadonlyMap<string, string>;
}

export function FindingItem({ finding: { Title, Text, Actor, Subjects }, labels }: FindingProps) {
  const [limit, setLimit] = useState(FIRST_NAMES);
  const hidden = Subjects.length - limit;
  return (
    <li>
      <h3>{Title}</h3>
      <Prose>{capitalize(Text)}</Prose>{' '}
      {Subjects.slice(0, limit).map((subject, i) => (
        <Fragment key={subject}>
          {i > 0 && ', '}
          <Link variant="primary" to={custodyPath({ subject, who: Actor })}>
            {labels.get(subject) ?? subject}
          </Link>
        </Fragment>
      ))}
      {hidden > 0 && (
        <>
          {' and '}
          <Button variant="inline-link" onClick={() => setLimit(limit + MORE_NAMES)}>
            {hidden.toLocaleString('en')} more
          </Button>
        </>
      )}
      .
    </li>
  );
}

/**
 * Shows the server's advice for the first resource of a finding. If the finding cannot be remediated, such as
 * a past disclosure, the next finding in `others` is shown instead.
 */
export function FirstStep({
  finding: { Title, Actor, Subjects },
  labels,
  others,
}: FindingProps & { readonly others: readonly Finding[] }) {
  const [subject = ''] = Subjects;
  const asked = useCustody('AskCustody', { Who: Actor, Subject: subject });
  const [next, ...rest] = others.filter((other) => other.Title !== Title);
  if (next && asked.data?.Steps.length === 0)
    return <FirstStep finding={next} labels={labels} others={rest} />;
  return (
    <Container
      header={
        <Header description="The fix addresses this finding only. Others may still be able to read the data.">
          Fix a finding
        </Header>
      }
    >
      <Loaded query={asked}>
        {(answer) => (
          <AnswerPanel
            answer={answer}
            about={`${Title}: ${labels.get(subject) ?? subject}`}
            action={
              <Link variant="primary" to={custodyPath({ subject, who: Actor })}>
                See the path
              </Link>
            }
          />
        )}
      </Loaded>
    </Container>
  );
}
