/** The colours, icons and words of answers. Colour is never the only sign. */
import Alert from '@cloudscape-design/components/alert';
import Icon, { type IconProps } from '@cloudscape-design/components/icon';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { ReactNode } from 'react';
import type { Ability, Reader } from '../api/lockholm.ts';
import './custody.css';

export type Tone = 'open' | 'part' | 'shut' | 'own';

/** `not known` has the colour of `yes`, because an unknown party may have the key. */
export const verdicts: Readonly<Record<Ability, { tone: Tone; icon: IconProps.Name; words: string }>> = {
  yes: { tone: 'open', icon: 'unlocked', words: 'Can read' },
  'after restart': { tone: 'part', icon: 'status-pending', words: 'After a restart' },
  'not known': { tone: 'open', icon: 'support', words: 'Not known' },
  'with others': { tone: 'part', icon: 'group', words: 'Only with others' },
  no: { tone: 'shut', icon: 'lock-private', words: 'Cannot read' },
};

export const toneOf = ({ Group, Ability }: Reader): Tone =>
  Group === 'owner' ? 'own' : verdicts[Ability].tone;

/** An ARN keeps its case. */
export const capitalize = (text: string): string =>
  text.startsWith('arn:') ? text : text.charAt(0).toUpperCase() + text.slice(1);

/** Gives its children the colours. */
export const Palette = ({ children }: { readonly children: ReactNode }) => (
  <div className="custody">
    <SpaceBetween size="l">{children}</SpaceBetween>
  </div>
);

interface VerdictProps {
  readonly ability: Ability;
  readonly tone?: Tone;
  readonly children?: string;
}

export const Verdict = ({ ability, tone = verdicts[ability].tone, children }: VerdictProps) => (
  <span className={`verdict ${tone}`}>
    <Icon name={verdicts[ability].icon} size="small" />
    <span>{capitalize(children ?? verdicts[ability].words)}</span>
  </span>
);

export const Sentences = ({ all }: { readonly all: readonly string[] }) => (
  <ul className="sentences">
    {[...new Set(all)].map((sentence) => (
      <li key={sentence}>{sentence}</li>
    ))}
  </ul>
);

export const Warnings = ({ all }: { readonly all: readonly string[] }) => (
  <Alert type="warning" header="These answers are less certain than they look">
    <Sentences all={all} />
  </Alert>
);
