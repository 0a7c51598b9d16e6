/** The report on one subject, laid out for paper. */
import Button from '@cloudscape-design/components/button';
import { useIsFetching } from '@tanstack/react-query';
import type { DescribeCustodyResponse, Reader } from '../api/lockholm.ts';
import { useIdentity } from '../api/session.ts';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { Time } from '../components/time.tsx';
import { Advice, Headline } from './answer.tsx';
import { PathDiagram, Steps } from './diagram.tsx';
import { useCustody } from './queries.ts';
import { custodyPath, inputOf, isMain, parents, useQuestion } from './question.ts';
import { groups } from './readers.tsx';
import { basisOf, Supposed } from './subject.tsx';
import { capitalize, Palette, Sentences, toneOf, Verdict, verdicts, Warnings } from './verdict.tsx';
import './report.css';

/** Each path costs one question. The table has all parties. */
const MAX_PATHS = 8;

export function ReportPage() {
  const [question] = useQuestion();
  const described = useCustody('DescribeCustody', inputOf(question));
  const isLoading = useIsFetching() > 0;
  return (
    <Page
      title="Custody report"
      parents={[
        ...parents,
        { text: described.data?.Subject.Label ?? question.subject, path: custodyPath(question) },
      ]}
      actions={
        <Button variant="primary" loading={isLoading} disabled={!described.data} onClick={() => print()}>
          Print
        </Button>
      }
    >
      <Loaded query={described}>{(found) => <Report described={found} who={question.who} />}</Loaded>
    </Page>
  );
}

function Report({ described, who }: { readonly described: DescribeCustodyResponse; readonly who: string }) {
  const { Subject, Readers } = described;
  const { account } = useIdentity();
  const shown = Readers.filter(
    (reader) => isMain(reader) || (reader.Group === 'outsider' && reader.Ability !== 'no'),
  );
  const actors = [...new Set([who, ...shown.map(({ Actor }) => Actor)])].slice(0, MAX_PATHS);
  return (
    <article className="custody-report">
      <Palette>
        <header>
          <h2>Who could read {Subject.Label}?</h2>
          <p>
            {capitalize(Subject.About)}. <code>{Subject.Name}</code>
          </p>
          <p>
            Account {account} at {location.host}, as of <Time value={described.Time} />
          </p>
        </header>
        {described.Supposed.length > 0 && <Supposed all={described.Supposed} />}
        {described.Warnings.length > 0 && <Warnings all={described.Warnings} />}
        <ReaderTable readers={Readers} />
        {actors.map((actor) => (
          <Path
            key={actor}
            who={actor}
            isOwner={Readers.some(({ Actor, Group }) => Actor === actor && Group === 'owner')}
          />
        ))}
        {[['What the answers rest on', described.Notes] as const, ...basisOf(described)].map(
          ([title, all]) => (
            <section key={title}>
              <h3>{title}</h3>
              <Sentences all={all} />
            </section>
          ),
        )}
      </Palette>
    </article>
  );
}

const ReaderTable = ({ readers }: { readonly readers: readonly Reader[] }) => (
  <table>
    <thead>
      <tr>
        <th scope="col">Who</th>
        <th scope="col">Can read it</th>
        <th scope="col">Who would notice</th>
      </tr>
    </thead>
    {Object.keys(groups).map((group) => (
      <tbody key={group}>
        {readers
          .filter(({ Group }) => Group === group)
          .map((reader) => (
            <tr key={reader.Actor}>
              <th scope="row">{reader.Name}</th>
              <td>
                <Verdict ability={reader.Ability} tone={toneOf(reader)}>
                  {reader.Answer}
                </Verdict>
              </td>
              <td>{capitalize(reader.Noticed)}</td>
            </tr>
          ))}
      </tbody>
    ))}
  </table>
);

function Path({ who, isOwner }: { readonly who: string; readonly isOwner: boolean }) {
  const [question] = useQuestion();
  const asked = useCustody('AskCustody', { ...inputOf(question), Who: who, WithDiagrams: true });
  return (
    <Loaded query={asked}>
      {(answer) => (
        <section>
          <Headline answer={answer} isOwner={isOwner} />
          {answer.Diagrams?.slice(0, 1).map((diagram) => (
            <div key={diagram.Question}>
              <PathDiagram
                medium="paper"
                diagram={diagram}
                tone={isOwner ? 'own' : verdicts[diagram.Ability].tone}
              />
              <Steps diagram={diagram} withBasis />
            </div>
          ))}
          <h3>What stops it</h3>
          <Advice answer={answer} />
          <div className="small">
            <Sentences all={answer.Notes} />
          </div>
        </section>
      )}
    </Loaded>
  );
}
