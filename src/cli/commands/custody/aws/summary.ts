/** Lays out the summary of the report on AWS accounts for the terminal. */
import { paragraph, textTable, wrapText } from '@lockholm/base/text/text-layout';
import type { AwsReport } from '@lockholm/custody-aws/examine';
import { type SummarySection, summarySections } from '@lockholm/custody-aws/formats';

const NARROWEST = 80;
const WIDEST = 120;

/** Returns the lines of the summary. `page` is the file to which the whole report was written. */
export function awsSummary(report: AwsReport, columns: number, page?: string): readonly string[] {
  const width = Math.min(Math.max(columns, NARROWEST), WIDEST);
  return summarySections(report, page)
    .map((section) => sectionLines(section, width))
    .flatMap((lines, index) => (index === 0 ? lines : ['', ...lines]));
}

function sectionLines(section: SummarySection, width: number): readonly string[] {
  if ('paragraphs' in section) return section.paragraphs.flatMap((text) => paragraph(text, width));
  if ('table' in section) return textTable(section.table, width);
  return [section.title, ...section.items.flatMap((item) => wrapText(`- ${item}`, width))];
}
