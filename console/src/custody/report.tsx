/**
 * The printable custody report, which shows who could read each key and each data resource of the account.
 */
import Button from '@cloudscape-design/components/button';
import { useIsFetching } from '@tanstack/react-query';
import { terms } from '../../../src/custody-rules/levels.ts';
import { setUpText } from '../../../src/custody-rules/set-up-text.ts';
import type { CompareEncryptionResponse, ListCustodyFindingsResponse } from '../api/lockholm.ts';
import type { List } from '../api/queries.ts';
import { useIdentity } from '../api/session.ts';
import { ErrorAlert } from '../components/error-alert.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { Prose } from '../components/prose.tsx';
import { Time } from '../components/time.tsx';
import { AnswerPanel } from './answer.tsx';
import { useCustody, useFindingPages } from './queries.ts';
import { parents } from './question.ts';
import { AnswerCell, groupAlike, namesOf, readerOf, useAccount } from './subjects.tsx';
import {
  Assumptions,
  capitalize,
  Legend,
  Limit,
  Palette,
  RowVerdicts,
  Sentences,
  Warnings,
} from './verdict.tsx';
import './encryption-options.css';
import './report.css';

/** The most findings that are explained in full. Each one needs another query. */
const MAX_EXPLAINED = 8;

export function ReportPage() {
  const comparison = useCustody('CompareEncryption', {});
  const pages = useFindingPages();
  const isComplete = comparison.data !== undefined && !pages.error && pages.loadMore === undefined;
  const isLoading = useIsFetching() > 0;
  return (
    <Page
      title="Printable report"
      parents={parents}
      actions={
        <Button variant="primary" loading={isLoading} disabled={!isComplete} onClick={() => print()}>
          Print
        </Button>
      }
    >
      {pages.error && <ErrorAlert error={pages.error} onRetry={pages.refresh} />}
      <Loaded query={comparison}>
        {(found) => <Report comparison={found} pages={pages} time={comparison.dataUpdatedAt} />}
      </Loaded>
    </Page>
  );
}

interface ReportProps {
  readonly comparison: CompareEncryptionResponse;
  readonly pages: List<ListCustodyFindingsResponse>;
  readonly time: number;
}

function Report({ comparison, pages, time }: ReportProps) {
  const { account } = useIdentity();
  const { subjects, parties, labels, findings, warnings, assumptions, omitted } = useAccount(pages);
  // Leave out S3's own root key (`s3-root`), whose answers only repeat those of its buckets.
  const rows = groupAlike(
    subjects.filter(({ Kind }) => Kind !== 's3-root'),
    parties,
  ).map((alike) => (
    <tr key={alike[0]?.Name}>
      <th scope="row">
        {[...Map.groupBy(alike, ({ About }) => About)].map(([about, same]) => (
          <div key={about}>
            <strong>{namesOf(same.map(({ Label }) => Label))}</strong>
            <span className="small">{capitalize(about)}</span>
          </div>
        ))}
        <RowVerdicts all={alike[0]?.Readers ?? []} />
      </th>
      {parties.map(({ Actor }) => (
        <td key={Actor} className={alike[0] && readerOf(alike[0], Actor)?.Level}>
          <AnswerCell alike={alike} who={Actor} />
        </td>
      ))}
    </tr>
  ));
  return (
    <article className="custody-report by-party">
      <Palette>
        <header>
          <h2>Who can read your data without your cooperation?</h2>
          <p>
            Account {account} at {location.host}, as of <Time value={time} />. Confidential.
          </p>
          <p>{setUpText(comparison.SetUp)}</p>
        </header>
        {warnings.length > 0 && <Warnings all={warnings} />}
        {findings.map(({ Title, Text, Actor, Subjects }, index) => {
          const names = Subjects.map((name) => labels.get(name) ?? name);
          // Explain each combination of reader and resource only once.
          const isNew =
            findings.findIndex((each) => each.Actor === Actor && each.Subjects[0] === Subjects[0]) === index;
          return (
            <section key={Title + Text}>
              <h3>
                Finding {index + 1}: {Title}
              </h3>
              <p>
                <Prose>{capitalize(Text)}</Prose> {namesOf(names)}.
              </p>
              {isNew && index < MAX_EXPLAINED && (
                <Explained who={Actor} subject={Subjects[0] ?? ''} label={names[0] ?? ''} />
              )}
            </section>
          );
        })}
        {subjects.length > 0 && (
          <div>
            <h3>Your keys and data</h3>
            <table className="options">
              <thead>
                <tr>
                  <th scope="col">
                    <strong>Name</strong>
                  </th>
                  {parties.map(({ Actor, Name }) => (
                    <th key={Actor} scope="col">
                      <strong>{Name}</strong>
                    </th>
                  ))}
                </tr>
              </thead>
              <tbody>{rows}</tbody>
            </table>
            <Limit />
          </div>
        )}
        {assumptions.length > 0 && (
          <section>
            <h3>Assumptions</h3>
            <Sentences all={assumptions} />
          </section>
        )}
        {omitted.length > 0 && (
          <section>
            <h3>Not evaluated</h3>
            <Sentences all={omitted} />
          </section>
        )}
        <section>
          <h3>What the answers mean and assume</h3>
          <Legend />
          <Sentences all={terms.map(([term, meaning]) => `${term}: ${meaning}`)} />
          <Assumptions more={[]} />
        </section>
      </Palette>
    </article>
  );
}

const Explained = ({ who, subject, label }: Readonly<Record<'who' | 'subject' | 'label', string>>) => (
  <Loaded query={useCustody('AskCustody', { Who: who, Subject: subject })}>
    {(answer) => <AnswerPanel answer={answer} about={label} isPrinted />}
  </Loaded>
);
