/** Converts parts of the custody report to the shapes that the console shows to a tenant. */

import type { CustodySubject } from '@lockholm/base/aws/shapes/lockholm/custody';
import { type Report, type SubjectReport, toReader } from '../../evaluate/results.ts';
import { declarationText } from '../words/declarations.ts';
import { findingsOf } from './findings.ts';
import { aboutText, assumedText, exposureLines, shortName } from './text.ts';

/** Returns a subject's main answers. `about` replaces the description of its kind and state. */
export const subjectSummary = (
  subject: SubjectReport,
  about = aboutText(subject).join(', '),
): CustodySubject => ({
  Name: subject.name,
  Label: shortName(subject),
  Kind: subject.kind,
  About: about,
  Readers: subject.answers.filter(({ isMain }) => isMain).map(toReader),
  Assumptions: subject.assumptions,
});

/** Returns the paragraphs that accompany the answers about one subject of a report. */
export const subjectDetails = (report: Report, subject: SubjectReport) => ({
  Warnings: report.warnings,
  Notes: [...subject.notes, ...report.custodians, ...assumedText(report, true)],
  Declared: report.declared.map(({ fact, by, at }) => `${declarationText(fact)}, declared by ${by} on ${at}`),
  Exposures: [...new Set(subject.lineage.flatMap(({ material }) => exposureLines(subject, material)))],
});

/** Returns the findings about the subjects, in the order of their ranks. */
export const listFindings = (subjects: readonly SubjectReport[]) =>
  findingsOf(subjects).map(({ rank, title, start, actor, subjects: named }) => ({
    Rank: rank,
    Title: title,
    Text: start,
    Actor: actor,
    Subjects: named.map(({ name }) => name),
  }));
