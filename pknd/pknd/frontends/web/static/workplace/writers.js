// The people who are editing a page, for its editor.

/** @typedef {{ name: string, hue: string, own: boolean }} Writer */

const RETRY_MS = 5000;
const MOST_FACES = 5;

/** A WebSocket takes none of the six connections that a browser opens to a host. @param {string} path */
export const connect = (path) => new WebSocket(location.origin.replace(/^http/, "ws") + path);

/** Wait until the daemon answers. Firefox delays a WebSocket by up to a minute after others have failed. */
export async function daemonIsBack(/** @type {number} */ pauseMs) {
  do await new Promise((done) => setTimeout(done, pauseMs));
  while (!(await fetch(import.meta.url, { method: "HEAD", cache: "no-store" }).catch(() => null)));
}

/** @param {Writer[]} writers */
export const namesOf = (writers) => new Intl.ListFormat("en-GB").format(writers.map((one) => one.name));

/** @param {string} item @param {(writers: Writer[]) => void} show */
export function watchWriters(item, show) {
  /** @type {WebSocket} */
  let socket;
  let isClosed = false;
  const listen = () => {
    if (isClosed) return;
    socket = connect(`/items/${item}/writers`);
    socket.onmessage = ({ data }) => show(JSON.parse(data));
    socket.onclose = () => {
      show([]);
      daemonIsBack(RETRY_MS).then(listen);
    };
  };
  // A page that is left at once needs no connection.
  setTimeout(listen);
  return {
    close() {
      isClosed = true;
      if (!socket) return;
      socket.onclose = socket.onmessage = null;
      // Browsers complain of a socket that is closed before it is open.
      if (socket.readyState === WebSocket.CONNECTING) socket.onopen = () => socket.close();
      else socket.close();
    },
  };
}

/** @param {Element} place @param {Writer[]} writers */
export function showFaces(place, writers) {
  const faces = writers.slice(0, MOST_FACES).map(({ name, hue }) => {
    const letter = (/[\p{L}\p{N}]/u.exec(name)?.[0] ?? "?").toUpperCase();
    return Object.assign(document.createElement("span"), {
      className: `avatar ${hue}`,
      textContent: letter,
      title: name,
    });
  });
  place.replaceChildren(...faces);
}
