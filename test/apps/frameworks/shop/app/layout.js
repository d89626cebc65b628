import { Suspense } from 'react';

export default function Layout({ children }) {
  return (
    <html lang="en">
      <body>{process.env.CACHE_COMPONENTS === 'true' ? <Suspense>{children}</Suspense> : children}</body>
    </html>
  );
}
