/** The subjects that one can ask about. */
import Button from '@cloudscape-design/components/button';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import { useMemo, useState } from 'react';
import type { CustodySubject, ListCustodyFindingsResponse } from '../api/lockholm.ts';
import type { List } from '../api/queries.ts';
import { Link, LinkButton } from '../components/link.tsx';
import { Page } from '../components/page.tsx';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { useFindingPages } from './queries.ts';
import { custodyPath, useQuestion } from './question.ts';
import { capitalize, Palette, Verdict, verdicts } from './verdict.tsx';

const columns: readonly Column<CustodySubject>[] = [
  {
    header: 'Name',
    value: ({ Label, Name }) => `${Label} ${Name}`,
    cell: ({ Label, Name }) => <Link to={custodyPath({ subject: Name })}>{Label}</Link>,
  },
  {
    header: 'The operator',
    value: ({ Ability }) => verdicts[Ability].words,
    cell: ({ Ability }) => <Verdict ability={Ability} />,
  },
  {
    header: 'Kind',
    value: ({ About }) => About,
    cell: ({ About }) => <span className="about">{capitalize(About)}</span>,
  },
];

export function SubjectTable({ pages }: { readonly pages: List<ListCustodyFindingsResponse> }) {
  const items = useMemo(() => pages.items.flatMap(({ Subjects }) => Subjects), [pages.items]);
  return (
    <ResourceTable
      title="Keys and data"
      description="Of all Regions."
      list={{ ...pages, items, isPending: items.length === 0 && pages.isFetching }}
      idOf={({ Name }) => Name}
      columns={columns}
      empty="This account has no keys, and no stored data."
    />
  );
}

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
  return (
    <Page
      title="Who could read it"
      description="Choose a key, a bucket or a volume to see who could read it, how, and what would stop them."
      actions={<LinkButton to="/custody/ways">Compare the ways to encrypt</LinkButton>}
    >
      <Palette>
        <AskForm />
        <SubjectTable pages={useFindingPages()} />
      </Palette>
    </Page>
  );
}
