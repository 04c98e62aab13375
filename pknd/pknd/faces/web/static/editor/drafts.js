// @ts-nocheck
// The browser's store of drafts. Texts lie in localStorage, which is written before a tab can close; files in IndexedDB.

const PREFIX = "draft:";

export const newId = () => crypto.getRandomValues(new Uint32Array(2)).join("");
export const read = (id) => JSON.parse(localStorage.getItem(PREFIX + id));
export const write = (draft) => localStorage.setItem(PREFIX + draft.id, JSON.stringify(draft));

// The newest comes first.
export function all() {
  const keys = Object.keys(localStorage).filter((key) => key.startsWith(PREFIX));
  return keys.map((key) => read(key.slice(PREFIX.length))).sort((one, other) => other.time - one.time);
}

let database = null;

async function withFiles(use) {
  database ??= new Promise((resolve, reject) => {
    const request = indexedDB.open("drafts");
    request.onupgradeneeded = () => request.result.createObjectStore("files");
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
  const transaction = (await database).transaction("files", "readwrite");
  const request = use(transaction.objectStore("files"));
  return new Promise((resolve, reject) => {
    transaction.oncomplete = () => resolve(request.result);
    transaction.onabort = () => reject(transaction.error);
  });
}

export const readFile = (id) => withFiles((files) => files.get(id));
export const writeFile = (id, file) => withFiles((files) => files.put(file, id));

// Delete a draft, and the files that no other draft has.
export async function forget(id) {
  localStorage.removeItem(PREFIX + id);
  const held = await withFiles((files) => files.getAllKeys());
  const needed = new Set(all().flatMap((draft) => draft.files.map((file) => file.id)));
  await Promise.all(held.filter((key) => !needed.has(key)).map((key) => withFiles((files) => files.delete(key))));
}
