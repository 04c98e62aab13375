// Tick tasks without leaving the place in the text. Ticks are sent one after another, so each builds on the last.
let sending = Promise.resolve();
let unsent = 0;

function say(words) {
  document.querySelector(".task-note")?.remove();
  if (!words) return;
  const note = Object.assign(document.createElement("p"), { className: "task-note toast", role: "alert", textContent: words });
  // Outside the text, which is replaced when its next version comes.
  document.querySelector("main").append(note);
  document.addEventListener("click", () => note.remove(), { once: true });
}

document.addEventListener("submit", (event) => {
  const task = event.submitter;
  if (event.target.id !== "tasks" || task.name === "keep") return;
  event.preventDefault();
  const done = task.ariaChecked !== "true";
  const body = new URLSearchParams({ token: event.target.elements.token.value, [done ? "done" : "open"]: task.value });
  task.ariaChecked = done;
  task.ariaBusy = true;
  unsent++;
  sending = sending.then(async () => {
    const reply = await fetch(event.target.action, { method: "POST", body, headers: { Accept: "application/json" } })
      .then((answer) => answer.json())
      .catch(() => ({ saved: false, message: "The task was not saved. Load the page again." }));
    if (!reply.saved) task.ariaChecked = !done;
    task.ariaBusy = null;
    unsent--;
    say(reply.message);
  });
});
addEventListener("beforeunload", (event) => unsent && event.preventDefault());
