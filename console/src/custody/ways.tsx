/** The ways to encrypt, side by side. */
import Box from '@cloudscape-design/components/box';
import type { EncryptionWay } from '../api/lockholm.ts';
import { Link } from '../components/link.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { useCustody } from './queries.ts';
import { isMain, parents } from './question.ts';
import { Palette, Sentences, Verdict, verdicts, Warnings } from './verdict.tsx';
import './ways.css';

const dollars = new Intl.NumberFormat('en', {
  style: 'currency',
  currency: 'USD',
  trailingZeroDisplay: 'stripIfInteger',
});

/** The page on which a way begins, by its id. The others begin with a command. */
const starts: Readonly<Record<string, string>> = {
  'default-key': '/buckets/_create',
  'customer-key': '/keys/create',
  'imported-key': '/keys/create?origin=EXTERNAL',
  'key-store': '/keys/stores',
};

export const WAYS = 'Each is judged with the facts of this server, as if you created such a key now.';

export const WaysPage = () => (
  <Page title="The ways to encrypt" description={WAYS} parents={parents}>
    <Ways />
  </Page>
);

export const Ways = () => (
  <Loaded query={useCustody('CompareEncryption', {})}>
    {({ Ways: ways, Supposed, Warnings: warnings }) => (
      <Palette>
        {warnings.length > 0 && <Warnings all={warnings} />}
        <WayTable ways={ways} />
        <div className="small">
          <Sentences all={Supposed} />
        </div>
      </Palette>
    )}
  </Loaded>
);

function WayTable({ ways }: { readonly ways: readonly EncryptionWay[] }) {
  const columns = ways[0]?.Readers.filter(isMain) ?? [];
  return (
    <table className="ways" aria-label="The ways to encrypt">
      <thead>
        <tr>
          <th scope="col">Way</th>
          {columns.map(({ Actor, Name }) => (
            <th key={Actor} scope="col">
              {Name}
            </th>
          ))}
          <th scope="col">A month on AWS</th>
        </tr>
      </thead>
      <tbody>
        {ways.map(({ Id, Name, Effort, Commands, Readers, MonthlyCents, Price }) => (
          <tr key={Id}>
            <th scope="row">
              <strong>
                {starts[Id] ? (
                  <Link to={starts[Id]} variant="primary" fontSize="inherit">
                    {Name}
                  </Link>
                ) : (
                  Name
                )}
              </strong>
              <span>Effort: {Effort}</span>
              {Commands.map((command) => (
                <code key={command}>{command}</code>
              ))}
            </th>
            {columns.map(({ Actor, Name: who }) => {
              const { Ability = 'not known', Answer = Ability } =
                Readers.find((each) => each.Actor === Actor) ?? {};
              return (
                <td key={Actor} className={verdicts[Ability].tone} data-label={who}>
                  <Verdict ability={Ability}>{Answer}</Verdict>
                </td>
              );
            })}
            <td data-label="A month on AWS">
              <div>
                <Box fontSize="heading-m" fontWeight="bold">
                  {dollars.format(MonthlyCents / 100)}
                </Box>
                <span className="small">{Price}</span>
              </div>
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
