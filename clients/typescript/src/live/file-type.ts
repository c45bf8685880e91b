// The type of an uploaded file, for the page's script and for the route.

/** The label that Windows gives a file, the end of the file's name, and its standard type. */
const WINDOWS_TYPES = [
  ['application/vnd.ms-excel', '.csv', 'text/csv'],
  ['application/x-zip-compressed', '.zip', 'application/zip'],
] as const;

/** Returns the standard type for a browser's label, unless `allowed` names the label itself. */
export function standardType(label: string, name: string, allowed: readonly string[]): string {
  const row = WINDOWS_TYPES.find(([it, end]) => it === label && name.toLowerCase().endsWith(end));
  return row && !allowed.includes(label) ? row[2] : label;
}
