/**
 * The page "Custody report". It lists the report's findings, and then the account's keys and data with the
 * answer for each of the main *parties* (potential readers, such as the operator or a government).
 */
import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import FormField from '@cloudscape-design/components/form-field';
import Header from '@cloudscape-design/components/header';
import Input from '@cloudscape-design/components/input';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import TextFilter from '@cloudscape-design/components/text-filter';
import { useMemo, useState } from 'react';
import { partyGroupValues } from '../../../src/base/aws/shapes/lockholm.ts';
import { labeledAssumptions } from '../../../src/custody-rules/assumption-list.ts';
import { groupByAnswers } from '../../../src/custody-rules/levels.ts';
import { distinctLabels } from '../../../src/custody-rules/subject-name.ts';
import type { CustodySubject, ListCustodyFindingsResponse, Reader } from '../api/lockholm.ts';
import type { List } from '../api/queries.ts';
import { Link, LinkButton } from '../components/link.tsx';
import { Page } from '../components/page.tsx';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { FindingItem, FirstStep, mergeFindings } from './findings.tsx';
import { useFindingPages } from './queries.ts';
import { custodyPath, useQuestion } from './question.ts';
import { Abilities, Limit, Palette, RowVerdicts, Sentences, Verdict, Warnings } from './verdict.tsx';

/** The most resources that are listed as not evaluated. */
const MAX_OMITTED = 20;
/** How many resources a row lists at first, and how many more each click adds. */
const FIRST_NAMES = 10;
const MORE_NAMES = 100;

/** The most resources that are named in one row, finding or assumption. */
const MAX_NAMES = 5;

export function namesOf(names: readonly string[]): string {
  const more = names.length - MAX_NAMES;
  return `${names.slice(0, MAX_NAMES).join(', ')}${more > 0 ? ` and ${more.toLocaleString('en')} more` : ''}`;
}

/** Lists each caveat of all pages once, with the names of the resources that it concerns, if any. */
function assumptionsOf(subjects: readonly CustodySubject[], caveats: readonly string[]): readonly string[] {
  const ofSubjects = new Set(subjects.flatMap(({ Assumptions }) => Assumptions));
  return [
    ...caveats.filter((caveat) => !ofSubjects.has(caveat)),
    ...labeledAssumptions(
      subjects.map(({ Label, Assumptions }) => [Label, Assumptions]),
      namesOf,
    ),
  ];
}

/** Joins the pages of the account's resources (*subjects*) and findings. */
export function useAccount(pages: List<ListCustodyFindingsResponse>) {
  return useMemo(() => {
    const subjects = distinctLabels(pages.items.flatMap(({ Subjects }) => Subjects));
    const readers = new Map(subjects.flatMap(({ Readers }) => Readers).map((each) => [each.Actor, each]));
    const rank = ({ Group }: Reader) => partyGroupValues.indexOf(Group);
    return {
      subjects,
      parties: [...readers.values()].sort((a, b) => rank(a) - rank(b)),
      labels: new Map(subjects.map(({ Name, Label }) => [Name, Label])),
      findings: mergeFindings(pages.items),
      warnings: pages.items.flatMap(({ Warnings }) => Warnings),
      assumptions: assumptionsOf(
        subjects,
        pages.items.flatMap(({ Caveats }) => Caveats),
      ),
      omitted: pages.items.flatMap(({ Omitted }) => Omitted.map(({ Name, Reason }) => `${Name}: ${Reason}`)),
    };
  }, [pages.items]);
}

export const readerOf = ({ Readers }: CustodySubject, who: string) =>
  Readers.find(({ Actor }) => Actor === who);

/** Resources with the same answers, which share a row. */
type Alike = readonly CustodySubject[];

export const groupAlike = (
  subjects: readonly CustodySubject[],
  parties: readonly Reader[],
): readonly Alike[] =>
  groupByAnswers(subjects, (subject) => parties.map(({ Actor }) => readerOf(subject, Actor)));

/** Shows one party's answer in a row. */
export function AnswerCell({ alike: [first], who }: { readonly alike: Alike; readonly who: string }) {
  const reader = first && readerOf(first, who);
  if (reader === undefined) return '-';
  return (
    <>
      <Verdict rating={reader} />
      <Abilities rating={reader} />
    </>
  );
}

function Names({ alike }: { readonly alike: Alike }) {
  const [limit, setLimit] = useState(FIRST_NAMES);
  const hidden = alike.length - limit;
  return (
    <>
      {alike.slice(0, limit).map(({ Name, Label, About }) => (
        <div key={Name} className="about">
          <Link to={custodyPath({ subject: Name })}>{Label}</Link> <span className="small">{About}</span>
        </div>
      ))}
      {hidden > 0 && (
        <Button variant="inline-link" onClick={() => setLimit(limit + MORE_NAMES)}>
          Show more of these {alike.length.toLocaleString('en')}
        </Button>
      )}
      <RowVerdicts all={alike[0]?.Readers ?? []} />
    </>
  );
}

const columnsOf = (parties: readonly Reader[]): readonly Column<Alike>[] => [
  { header: 'Keys and data', cell: (alike) => <Names alike={alike} /> },
  ...parties.map(
    ({ Actor, Name }): Column<Alike> => ({
      header: Name,
      cell: (alike) => <AnswerCell alike={alike} who={Actor} />,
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
  const { subjects, parties, labels, findings, warnings, assumptions, omitted } = useAccount(pages);
  const [search, setSearch] = useState('');
  const rows = useMemo(() => {
    const wanted = search.trim().toLowerCase();
    const found = subjects.filter(({ Label, Name, About }) =>
      `${Label} ${Name} ${About}`.toLowerCase().includes(wanted),
    );
    return groupAlike(found, parties);
  }, [subjects, parties, search]);
  const isComplete = !pages.isPending && pages.loadMore === undefined;
  const [first, ...others] = findings;
  return (
    <Page
      title="Custody report"
      description="Who can read each key, bucket and volume without your cooperation. Choose a name to see the access path and the recommended next step."
      actions={
        <LinkButton to="/custody/report" iconName="file">
          Printable report
        </LinkButton>
      }
    >
      <Palette>
        {!isComplete && !pages.error && (
          <StatusIndicator type="loading">Still evaluating. There may be more findings.</StatusIndicator>
        )}
        {warnings.length > 0 && <Warnings all={warnings} />}
        {omitted.length > 0 && (
          <Alert type="warning" header={`Not evaluated, and not counted below: ${omitted.length}`}>
            <Sentences all={omitted.slice(0, MAX_OMITTED)} />
          </Alert>
        )}
        {first && (
          <Container
            header={
              <Header
                counter={`(${findings.length})`}
                description="Risks in your policies and in the server’s setup. For the access of the provider and governments, which may be greater, see the answers below."
              >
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
        {first && isComplete && <FirstStep finding={first} labels={labels} others={others} />}
        <div className="by-party">
          <ResourceTable
            title="Answers"
            description="Keys and data with the same answers share a row. They are from all Regions."
            list={{ ...pages, items: rows, isPending: subjects.length === 0 && pages.isFetching }}
            idOf={(alike) => alike[0]?.Name ?? ''}
            columns={columnsOf(parties)}
            filter={
              <TextFilter
                filteringText={search}
                filteringPlaceholder="Find keys and data"
                filteringAriaLabel="Find keys and data"
                onChange={({ detail }) => setSearch(detail.filteringText)}
              />
            }
            empty={
              subjects.length > 0
                ? 'Nothing matches the search.'
                : 'This account has no keys, and no stored data.'
            }
          />
        </div>
        <Limit />
        {assumptions.length > 0 && (
          <Container header={<Header>Assumptions</Header>}>
            <Sentences all={assumptions} />
          </Container>
        )}
        <AskForm />
      </Palette>
    </Page>
  );
}
