/**
 * A button and a table column that link to a resource's custody page ("Who could read it?"). `subject` names
 * the resource, in the same way as in `lockholm custody report`.
 */
import { custodyPath } from '../custody/question.ts';
import { Link, LinkButton } from './link.tsx';
import type { Column } from './resource-table.tsx';

export const CustodyButton = ({ subject }: { readonly subject: string }) => (
  <LinkButton variant="primary" to={custodyPath({ subject })}>
    Who could read it?
  </LinkButton>
);

/** Returns the column. A row for which `subjectOf` returns undefined gets no link. */
export const custodyColumn = <Item,>(subjectOf: (item: Item) => string | undefined): Column<Item> => ({
  header: 'Custody',
  cell(item) {
    const subject = subjectOf(item);
    return subject === undefined ? (
      '-'
    ) : (
      <Link to={custodyPath({ subject })} ariaLabel={`Who could read it? ${subject}`}>
        <span className="no-wrap">Who could read it?</span>
      </Link>
    );
  },
});
