import type { ReactNode } from 'react';
import { hasRightToLeft } from './key-text.ts';

/**
 * Prepares a text for a table. A long word, such as an ARN, may wrap anywhere, so that it does not push other
 * columns out of view. Shorter words are left alone, because a crowded table would break them too. Repeated
 * spaces are kept, and right-to-left text gets its own direction.
 */
export function breakable(content: ReactNode): ReactNode {
  if (typeof content !== 'string') return content;
  const className = [/\S{21}/.test(content) && 'breakable', content.includes('  ') && 'lines']
    .filter(Boolean)
    .join(' ');
  return className !== '' || hasRightToLeft(content) ? <bdi className={className}>{content}</bdi> : content;
}
