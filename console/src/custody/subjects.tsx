/**
 * The page "Your keys and data". It lists the account's keys and data with the custody report's answer for
 * each of the main *parties* (potential readers, such as the operator or a government), and the report's
 * findings.
 */
import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import FormField from '@cloudscape-design/components/form-field';
import Header from '@cloudscape-design/components/header';
import Input from '@cloudscape-design/components/input';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { useMemo, useState } from 'react';
import { partyGroupValues } from '../../../src/base/aws/shapes/lockholm.ts';
import type { CustodySubject, ListCustodyFindingsResponse, Reader } from '../api/lockholm.ts';
import type { List } from '../api/queries.ts';
import { Link, LinkButton } from '../components/link.tsx';
import { Page } from '../components/page.tsx';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { FindingItem, FirstStep, mergeFindings } from './findings.tsx';
import { useFindingPages } from './queries.ts';
import { custodyPath, useQuestion } from './question.ts';
import { capitalize, Palette, RowVerdicts, Sentences, Verdict, Warnings } from './verdict.tsx';

/** The most resources that are listed as not evaluated. */
const MAX_OMITTED = 20;

/** Joins the pages of the account's resources (*subjects*) and findings. */
export function useAccount(pages: List<ListCustodyFindingsResponse>) {
  return useMemo(() => {
    const subjects = pages.items.flatMap(({ Subjects }) => Subjects);
    const readers = new Map(subjects.flatMap(({ Readers }) => Readers).map((each) => [each.Actor, each]));
    const rank = ({ Group }: Reader) => partyGroupValues.indexOf(Group);
    return {
      subjects,
      parties: [...readers.values()].sort((a, b) => rank(a) - rank(b)),
      labels: new Map(subjects.map(({ Name, Label }) => [Name, Label])),
      findings: mergeFindings(pages.items),
      warnings: pages.items.flatMap(({ Warnings, Caveats }) => [...Warnings, ...Caveats]),
      omitted: pages.items.flatMap(({ Omitted }) => Omitted.map(({ Name, Reason }) => `${Name}: ${Reason}`)),
    };
  }, [pages.items]);
}

export const readerOf = ({ Readers }: CustodySubject, who: string) =>
  Readers.find(({ Actor }) => Actor === who);

const columnsOf = (parties: readonly Reader[]): readonly Column<CustodySubject>[] => [
  {
    header: 'Name',
    value: ({ Label, Name, About }) => `${Label} ${Name} ${About}`,
    cell: ({ Label, Name, About, Readers }) => (
      <>
        <Link to={custodyPath({ subject: Name })}>{Label}</Link>
        <span className="about small">{capitalize(About)}</span>
        <RowVerdicts all={Readers} />
      </>
    ),
  },
  ...parties.map(
    ({ Actor, Name }): Column<CustodySubject> => ({
      header: Name,
      value: (subject) => readerOf(subject, Actor)?.Answer ?? '',
      cell(subject) {
        const reader = readerOf(subject, Actor);
        return reader ? <Verdict rating={reader} /> : '-';
      },
    }),
  ),
];

export function AskForm() {
  const [{ subject }, change] = useQuestion();
  const [name, setName] = useState(subject);
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (name.trim() !== '') change({ subject: name.trim() });
      }}
    >
      <FormField
        label="Ask by name"
        description="An alias, an ARN, a bucket, an object as s3://BUCKET/KEY, a volume or a snapshot."
        secondaryControl={<Button formAction="submit">Ask</Button>}
      >
        <Input value={name} onChange={({ detail }) => setName(detail.value)} spellcheck={false} />
      </FormField>
    </form>
  );
}

export function SubjectsPage() {
  const pages = useFindingPages();
  const { subjects, parties, labels, findings, warnings, omitted } = useAccount(pages);
  const columns = useMemo(() => columnsOf(parties), [parties]);
  const isComplete = !pages.isPending && pages.loadMore === undefined;
  const [first, ...others] = findings;
  return (
    <Page
      title="Your keys and data"
      description="Who can read each key, bucket and volume without your cooperation. Choose a row to see the access path and the recommended next step."
      actions={
        <LinkButton to="/custody/report" iconName="file">
          Printable report
        </LinkButton>
      }
    >
      <Palette>
        {!isComplete && !pages.error && (
          <StatusIndicator type="loading">
            Still evaluating. There may be more serious findings.
          </StatusIndicator>
        )}
        {warnings.length > 0 && <Warnings all={warnings} />}
        {omitted.length > 0 && (
          <Alert type="warning" header={`Not evaluated, and not counted below: ${omitted.length}`}>
            <Sentences all={omitted.slice(0, MAX_OMITTED)} />
          </Alert>
        )}
        {first && isComplete && <FirstStep finding={first} labels={labels} others={others} />}
        <div className="by-party">
          <ResourceTable
            title="Keys and data"
            description="From all Regions."
            list={{ ...pages, items: subjects, isPending: subjects.length === 0 && pages.isFetching }}
            idOf={({ Name }) => Name}
            columns={columns}
            empty="This account has no keys, and no stored data."
          />
        </div>
        {first && (
          <Container
            header={
              <Header counter={`(${findings.length})`} description="The most serious first.">
                Findings
              </Header>
            }
          >
            <ol className="findings">
              {findings.map((finding) => (
                <FindingItem key={finding.Title + finding.Text} finding={finding} labels={labels} />
              ))}
            </ol>
          </Container>
        )}
        <AskForm />
      </Palette>
    </Page>
  );
}
