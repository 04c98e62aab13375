// Values that outlast a view, and end with their tab.

export function recall(/** @type {string} */ name) {
  try {
    return JSON.parse(sessionStorage.getItem(name) ?? "null");
  } catch {
    return null;
  }
}

/** @param {string} name @param {unknown} value */
export function store(name, value) {
  try {
    sessionStorage.setItem(name, JSON.stringify(value));
  } catch (error) {
    console.warn(error); // the browser stores nothing, or is full
  }
}

/** A link or a form has led to this document, and neither Back nor a reload. */
export const isNewVisit = performance
  .getEntriesByType("navigation")
  .every((entry) => "type" in entry && entry.type === "navigate");
