/** Shows who would lose or gain access to a bucket's objects under another key. */
import Alert from '@cloudscape-design/components/alert';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import { needsConsent, previewLines, previewRequest } from '../../../src/base/aws/rekey.ts';
import { quote } from '../api/command.ts';
import { useRegion } from '../api/session.ts';
import { CodeBlock } from '../components/code.tsx';
import { Loading } from '../components/loaded.tsx';
import { Prose } from '../components/prose.tsx';
import { useCustody } from '../custody/queries.ts';

/** Matches the complete name of a key, so that no preview is requested for most of what the user types. */
const KEY_NAME = /^AES256$|(?:^|:key\/)[\w-]{36}$|(?:^|:)alias\/[\w/-]+$/;

/** Loads the preview for a bucket, or for a folder or an object in it. Without a key, nothing is loaded. */
export const useAccessPreview = (name: string, key = '') =>
  useCustody('PreviewRekey', previewRequest(name, key), KEY_NAME.test(key));

interface AccessPreviewProps {
  readonly query: ReturnType<typeof useAccessPreview>;
  /** The heading of the warning. */
  readonly header: string;
}

export function AccessPreview({ query: { data, error, isEnabled }, header }: AccessPreviewProps) {
  const region = useRegion();
  if (!isEnabled) return null;
  if (error)
    return (
      <Alert type="warning" header="Who would lose or gain access could not be checked">
        <Prose>{error.message}</Prose>
      </Alert>
    );
  if (data === undefined) return <Loading />;
  if (!needsConsent(data)) return null;
  return (
    <Alert type="warning" header={header}>
      {previewLines(data).map((line) => (
        <div key={line}>{line}</div>
      ))}
      {data.Steps.length > 0 && (
        <ExpandableSection headerText="Commands that keep their access">
          <p>Run these first. One command can give the new key to several of them.</p>
          <CodeBlock name="commands">
            {data.Steps.map((step) => `${step} --region ${quote(region)}`).join('\n')}
          </CodeBlock>
        </ExpandableSection>
      )}
    </Alert>
  );
}
