/**
 * The colours, icons and labels of custody answers, and small components that the custody pages share. Colour
 * is never the only indicator.
 */
import Alert from '@cloudscape-design/components/alert';
import Icon, { type IconProps } from '@cloudscape-design/components/icon';
import Popover from '@cloudscape-design/components/popover';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { ReactNode } from 'react';
import { abilityTexts, isSafe, levelStyles, levels, levelText } from '../../../src/custody-rules/levels.ts';
import { limits, TABLE_OMISSIONS } from '../../../src/custody-rules/limits.ts';
import type { Level, Rating, Reader } from '../api/lockholm.ts';
import { Prose } from '../components/prose.tsx';
import './custody.css';

/**
 * The CSS class that colours an answer. Access by the account's own people is not a risk, so it has the
 * separate class `yours`.
 */
export type Tone = Level | 'yours';

/** The icon for each answer. */
export const icons: Readonly<Record<Level, IconProps.Name>> = {
  permanently: 'key',
  'until-revoked': 'unlocked',
  'not-known': 'support',
  'only-through': 'user-profile',
  no: 'lock-private',
};

export const toneOf = ({ Group, Level }: Reader): Tone => (Group === 'yours' ? 'yours' : Level);

/** Capitalizes the first letter, unless the text is an ARN. */
export const capitalize = (text: string): string =>
  text.startsWith('arn:') ? text : text.charAt(0).toUpperCase() + text.slice(1);

/** Provides the custody colours to its children. */
export const Palette = ({ children }: { readonly children: ReactNode }) => (
  <div className="custody">
    <SpaceBetween size="l">{children}</SpaceBetween>
  </div>
);

interface VerdictProps {
  readonly rating: Pick<Rating, 'Level' | 'Answer'>;
  readonly tone?: Tone;
}

export const Verdict = ({ rating: { Level, Answer }, tone = Level }: VerdictProps) => (
  <span className={`verdict ${tone}`}>
    <Icon name={icons[Level]} size="small" />
    <span>{Answer}</span>
  </span>
);

/** The lines below an answer: whether the party can obtain the key and use it, or else why it cannot. */
export function Abilities({ rating }: { readonly rating: Rating }) {
  if (isSafe(rating.Level)) return <span className="small abilities">{rating.How}</span>;
  const [obtain, use] = abilityTexts(rating);
  return (
    <span className="small abilities">
      {rating.By && (
        <>
          Because of <strong>{rating.By}</strong>
          <br />
        </>
      )}
      Obtain the key: <strong>{obtain}</strong>
      <br />
      Use the key: <strong>{use}</strong>
    </span>
  );
}

/** States what "No" and "Only through" do not consider, with a button that shows all limits. */
export const Limit = ({ text = TABLE_OMISSIONS }: { readonly text?: string }) => (
  <div className="small limit">
    {text}{' '}
    <Popover
      header="Limits of the report"
      size="large"
      dismissAriaLabel="Close"
      content={<Sentences all={limits} />}
    >
      More limits
    </Popover>
  </div>
);

/**
 * Lists the answers of one table row, one for each potential reader. On a narrow screen, this list replaces
 * the readers' columns in a table with the class `by-party`.
 */
export const RowVerdicts = ({
  all,
}: {
  readonly all: readonly Pick<Reader, 'Name' | 'Level' | 'Answer'>[];
}) => (
  <dl className="row-verdicts">
    {all.map((reader) => (
      <div key={reader.Name}>
        <dt>{reader.Name}</dt>
        <dd>
          <Verdict rating={reader} />
        </dd>
      </div>
    ))}
  </dl>
);

/** Explains each answer level, from worst to best. */
export const Legend = () => (
  <dl className="legend">
    {levels.map((Level) => (
      <div key={Level}>
        <dt className={`chip ${Level}`}>
          <Verdict rating={{ Level, Answer: levelText(Level) }} />
        </dt>
        <dd>{levelStyles[Level].meaning}</dd>
      </div>
    ))}
  </dl>
);

/** Lists the limits of all answers, and further assumptions. */
export const Assumptions = ({ more }: { readonly more: readonly string[] }) => (
  <Sentences all={[...limits, ...more]} />
);

export const Sentences = ({ all }: { readonly all: readonly string[] }) => (
  <ul className="sentences">
    {[...new Set(all)].map((sentence) => (
      <li key={sentence}>
        <Prose>{sentence}</Prose>
      </li>
    ))}
  </ul>
);

export const Warnings = ({ all }: { readonly all: readonly string[] }) => (
  <Alert type="warning" header="Warnings that affect these answers">
    <Sentences all={all} />
  </Alert>
);
