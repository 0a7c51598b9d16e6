/**
 * The routes of the custody section, which shows who could read the account's keys and data. Other pages link
 * to `/custody?subject=NAME`.
 */
import { Route, Routes } from 'react-router';
import { NotFound } from '../components/not-found.tsx';
import { ComparisonPage } from './comparison.tsx';
import { useQuestion } from './question.ts';
import { ReportPage } from './report.tsx';
import { SubjectPage } from './subject.tsx';
import { SubjectsPage } from './subjects.tsx';

export default function CustodyRoutes() {
  const [{ subject }] = useQuestion();
  return (
    <Routes>
      <Route index element={subject === '' ? <SubjectsPage /> : <SubjectPage />} />
      <Route path="options" element={<ComparisonPage />} />
      <Route path="report" element={<ReportPage />} />
      <Route path="*" element={<NotFound />} />
    </Routes>
  );
}
