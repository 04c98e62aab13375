// A draft is kept until the daemon says that its text is saved.
import { forget } from "./drafts.js";

forget(document.querySelector("[data-saved]").dataset.saved);
