/** The first page: the custody findings, or the ways to encrypt if the account is empty. */
import Alert from '@cloudscape-design/components/alert';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { useMemo } from 'react';
import { isAccessDenied } from '../api/error.ts';
import type { Ability, CustodySubject, ListCustodyFindingsResponse } from '../api/lockholm.ts';
import type { List } from '../api/queries.ts';
import { ErrorAlert } from '../components/error-alert.tsx';
import { LinkButton } from '../components/link.tsx';
import { Page } from '../components/page.tsx';
import { useFindingPages } from '../custody/queries.ts';
import { SubjectTable } from '../custody/subjects.tsx';
import { Palette, Sentences, Verdict, verdicts, Warnings } from '../custody/verdict.tsx';
import { WAYS, Ways } from '../custody/ways.tsx';
import { FindingItem, FirstStep, mergeFindings } from './findings.tsx';
import './home.css';

const MAX_OMITTED = 20;
const NOT_ALLOWED =
  'You are signed in, but may not see who could read this account’s data. Other pages need other permissions.';

export default function HomePage() {
  const pages = useFindingPages();
  const isEmpty = pages.items.every(({ Subjects, Omitted }) => Subjects.length + Omitted.length === 0);
  if (!isEmpty) return <Overview pages={pages} />;
  if (pages.error || pages.isPending || pages.loadMore)
    return (
      <Page title="Home" description={isAccessDenied(pages.error) && NOT_ALLOWED}>
        {pages.error ? (
          <ErrorAlert error={pages.error} onRetry={pages.refresh} />
        ) : (
          <StatusIndicator type="loading">Judging your keys and data</StatusIndicator>
        )}
      </Page>
    );
  return (
    <Page
      title="Choose how to encrypt"
      description={`This account has no keys or data yet. The ways to encrypt differ in who else could read. ${WAYS}`}
      actions={
        <SpaceBetween direction="horizontal" size="xs">
          <LinkButton to="/buckets/_create">Create bucket</LinkButton>
          <LinkButton variant="primary" to="/keys/create">
            Create key
          </LinkButton>
        </SpaceBetween>
      }
    >
      <Ways />
    </Page>
  );
}

function Overview({ pages }: { readonly pages: List<ListCustodyFindingsResponse> }) {
  const { subjects, findings, labels } = useMemo(() => {
    const subjects = pages.items.flatMap(({ Subjects }) => Subjects);
    const labels = new Map(subjects.map(({ Name, Label }) => [Name, Label]));
    return { subjects, labels, findings: mergeFindings(pages.items) };
  }, [pages.items]);
  const warnings = pages.items.flatMap((page) => page.Warnings);
  const omitted = pages.items.flatMap(({ Omitted }) =>
    Omitted.map(({ Name, Reason }) => `${Name}: ${Reason}`),
  );
  const isComplete = pages.loadMore === undefined;
  const [first, ...others] = findings;
  return (
    <Page title="Home" actions={<LinkButton to="/custody/ways">Compare the ways to encrypt</LinkButton>}>
      <Palette>
        {pages.error && <ErrorAlert error={pages.error} onRetry={pages.refresh} />}
        {!isComplete && !pages.error && (
          <StatusIndicator type="loading">Still judging. There may be more serious findings.</StatusIndicator>
        )}
        {warnings.length > 0 && <Warnings all={warnings} />}
        {omitted.length > 0 && (
          <Alert type="warning" header={`Not judged, and not counted below: ${omitted.length}`}>
            <Sentences all={omitted.slice(0, MAX_OMITTED)} />
          </Alert>
        )}
        {subjects.length > 0 && (
          <Summary subjects={subjects} isComplete={isComplete && omitted.length === 0} />
        )}
        <div className="home-columns">
          <Container
            fitHeight
            header={
              <Header counter={`(${findings.length})`} description="The most serious first.">
                Findings
              </Header>
            }
          >
            {first === undefined ? (
              'Nothing stands out so far. That does not mean that only you can read your data: ask about each key below.'
            ) : (
              <ol className="findings">
                {findings.map((finding) => (
                  <FindingItem key={finding.Title + finding.Text} finding={finding} labels={labels} />
                ))}
              </ol>
            )}
          </Container>
          {first && isComplete && <FirstStep finding={first} others={others} />}
        </div>
        <SubjectTable pages={pages} />
      </Palette>
    </Page>
  );
}

/** The share of subjects for each answer about the operator. */
function Summary({
  subjects,
  isComplete,
}: {
  readonly subjects: readonly CustodySubject[];
  readonly isComplete: boolean;
}) {
  const groups = Map.groupBy(subjects, ({ Ability }) => Ability);
  const countOf = (ability: Ability) => groups.get(ability)?.length ?? 0;
  const shares = (Object.keys(verdicts) as Ability[]).filter(countOf);
  const [open, all] = [countOf('yes') + countOf('after restart'), subjects.length].map((count) =>
    count.toLocaleString('en'),
  );
  const bound = isComplete && countOf('not known') === 0 ? '' : 'at least ';
  return (
    <Container
      header={
        <Header>{`Whoever runs this server can read ${bound}${open} of your ${all} keys and stores of data without help.`}</Header>
      }
    >
      <div className="shares" aria-hidden="true">
        {shares.map((ability) => (
          <span key={ability} className={verdicts[ability].tone} style={{ flexGrow: countOf(ability) }} />
        ))}
      </div>
      <SpaceBetween direction="horizontal" size="l">
        {shares.map((ability) => (
          <Verdict
            key={ability}
            ability={ability}
          >{`${verdicts[ability].words}: ${countOf(ability).toLocaleString('en')}`}</Verdict>
        ))}
      </SpaceBetween>
    </Container>
  );
}
