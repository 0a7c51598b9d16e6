/**
 * The table that compares encryption options. Each row is an option, each column a
 * *party* (such as the operator or a government), and each cell shows whether that party could read the data.
 * Rows are grouped by where the key is stored, and equal cells within a group are merged.
 */
import Popover from '@cloudscape-design/components/popover';
import { type CSSProperties, Fragment } from 'react';
import { optionGroups, rowSpanOf } from '../../../src/custody-rules/levels.ts';
import { optionPrice } from '../../../src/custody-rules/prices.ts';
import type { CompareEncryptionResponse, EncryptionOption, OptionId } from '../api/lockholm.ts';
import { Link } from '../components/link.tsx';
import { StepList } from './answer.tsx';
import { Abilities, Verdict } from './verdict.tsx';
import './encryption-options.css';

export const PRICES =
  'Lockholm charges nothing. The prices are those of AWS’s matching offers, where AWS has one.';

/** The page on which each option is set up. Options without a page show commands instead. */
const starts: Readonly<Partial<Record<OptionId, string>>> = {
  'default-key': '/buckets/_create',
  'customer-managed-key': '/keys/create',
  'imported-key': '/keys/create?origin=EXTERNAL',
  'custom-key-store': '/keys/stores',
};

/** A cell of the table. For merged cells, `row` is the first of their rows. */
export interface Cell {
  readonly row: number;
  readonly column: number;
}

interface OptionTableProps {
  readonly comparison: CompareEncryptionResponse;
  readonly chosen: Cell;
  readonly choose: (cell: Cell) => void;
}

export function OptionTable({ comparison: { Parties, Options }, chosen, choose }: OptionTableProps) {
  // A narrow window shows only the chosen party's column.
  const look = (column: number) => (column !== chosen.column ? 'other' : '');
  return (
    <table
      className="options"
      aria-label="Encryption options"
      style={{ '--parties': Parties.length } as CSSProperties}
    >
      <thead>
        <tr>
          <th scope="col">
            <strong>Encryption option</strong>
            <Line text="for a new key" price="AWS’s monthly fee" />
          </th>
          {Parties.map(({ Actor, Name, Role }, column) => (
            <th key={Actor} scope="col" className={look(column)}>
              <strong>{Name}</strong>
              <span className="small">{Role}</span>
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {Options.map((option, row) => (
          <Fragment key={option.Id}>
            <GroupHeading before={option.Id} columns={Parties.length} />
            <tr>
              <th scope="row">
                <strong>
                  <OptionSetupLink option={option} />
                </strong>
                <Line text={option.About} price={optionPrice(option)} />
              </th>
              {option.Ratings.map((rating, column) => {
                const span = rowSpanOf(Options, row, column);
                const isChosen = chosen.row === row && chosen.column === column;
                return (
                  span > 0 && (
                    <td
                      key={Parties[column]?.Actor}
                      rowSpan={span}
                      className={`${rating.Level} ${look(column)}`}
                    >
                      <button type="button" aria-pressed={isChosen} onClick={() => choose({ row, column })}>
                        <Verdict rating={rating} />
                        <Abilities rating={rating} />
                      </button>
                    </td>
                  )
                );
              })}
            </tr>
          </Fragment>
        ))}
      </tbody>
    </table>
  );
}

/** Renders the heading of the group that begins with the option `before`, if a group begins there. */
function GroupHeading({ before, columns }: { readonly before: OptionId; readonly columns: number }) {
  const group = optionGroups[before];
  return (
    group && (
      <tr className="group">
        <th scope="row">
          <strong>{group.title}</strong>
          <span className="small">{group.note}</span>
        </th>
        <td colSpan={columns}>{group.note}</td>
      </tr>
    )
  );
}

const Line = ({ text, price }: { readonly text: string; readonly price: string }) => (
  <span className="small line">
    <span>{text}</span>
    <span>{price}</span>
  </span>
);

/**
 * An option's name, as a link to the page that sets it up, or as a button that shows the commands for that.
 */
function OptionSetupLink({ option: { Id, Name, Steps } }: { readonly option: EncryptionOption }) {
  const start = starts[Id];
  return start ? (
    <Link to={start} fontSize="inherit">
      {Name}
    </Link>
  ) : (
    <Popover
      header={Name}
      size="large"
      triggerType="custom"
      dismissAriaLabel="Close"
      content={<StepList steps={Steps} />}
    >
      <button type="button" className="link">
        {Name}
      </button>
    </Popover>
  );
}
