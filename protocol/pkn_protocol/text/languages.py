"""Languages with stemming, and a guess at a text's language (SPEC, Text)."""

import re
from bisect import bisect_right
from collections import Counter
from functools import lru_cache
from itertools import repeat
from struct import Struct

from pkn_protocol.caches import word_cache
from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.text.letters import LATIN_LANGUAGES, lane, table, triples
from pkn_protocol.text.stop_words import STOP_WORDS as STOP_WORDS
from pkn_protocol.text.telltales import guess_by_telltale_words

STEMMERS = {"de": "german", "en": "english", "es": "spanish", "fr": "french", "ru": "russian"}
"""The name of the Snowball algorithm for each language that the shared text analysis stems."""
LANGUAGES = tuple(sorted(STEMMERS))
"""The languages with stemmer and stop words."""
UNSTEMMED = ""
"""The language code that stands for every language without a stemmer."""

# Frequent words of languages without a stemmer, so that they are not taken for a neighbour. Used by the guess
# alone; no analysis depends on them.
_OTHER_FREQUENT_WORDS = {
    "cs": "je se na že to s v z do pro jsem jsou ale jak si by nebo od při byl také který už co",
    "da": "og det er ikke at til af på med som jeg den har et vi kan hvor fra skal også men",
    "fi": "ja on ei että oli se hän mutta kun niin ovat tai myös joka minä ole sen kuin mitä",
    "hu": "az és hogy nem is egy ez van meg volt mint vagy csak el ki már azt lesz",
    "it": "che di il gli della delle dei nel nella è non sono con per una anche come più questo alla ma lo",
    "nl": "de het een en van dat niet zijn voor met aan ook maar naar bij wordt werd deze uit nog er ze wij",
    "pl": "i w nie się na że jest do to z jak ale o po co tak za od przez czy są przy oraz był była które",
    "pt": "a se o e do da dos das não uma um em para com que na no ao mais são foi pelo pela também você seu",
    "ro": "și în de la cu pe nu este din că un o mai care pentru sunt fi sau ca să au",
    "sv": "och att det som en är av för på med den till inte har om ett jag var men så från kan vi hade de",
    "tr": "ve bir bu için ile da de çok daha gibi olarak ne ama kadar olan en sonra var değil o her ki mi",
}

# Scripts that indicate one language: first and last code point. The Cyrillic letters with a language of their
# own come before the rest of the script.
_SCRIPT_RANGES = sorted(
    (
        (0x0370, 0x03FF, "el"),
        (0x0400, 0x0403, "ru"),
        (0x0404, 0x0404, "uk"),
        (0x0405, 0x0405, "ru"),
        (0x0406, 0x0407, "uk"),
        (0x0408, 0x040B, "sr"),
        (0x040C, 0x040E, "ru"),
        (0x040F, 0x040F, "sr"),
        (0x0410, 0x0453, "ru"),
        (0x0454, 0x0454, "uk"),
        (0x0455, 0x0455, "ru"),
        (0x0456, 0x0457, "uk"),
        (0x0458, 0x045B, "sr"),
        (0x045C, 0x045E, "ru"),
        (0x045F, 0x045F, "sr"),
        (0x0460, 0x048F, "ru"),
        (0x0490, 0x0491, "uk"),
        (0x0530, 0x058F, "hy"),
        (0x0590, 0x05FF, "he"),
        (0x0600, 0x06FF, "ar"),
        (0x0900, 0x097F, "hi"),
        (0x0B80, 0x0BFF, "ta"),
        (0x0E00, 0x0E7F, "th"),
        (0x10A0, 0x10FF, "ka"),
        (0x3040, 0x30FF, "ja"),
        (0x3400, 0x4DBF, "zh"),
        (0x4E00, 0x9FFF, "zh"),
        (0xAC00, 0xD7A3, "ko"),
    )
)
_SCRIPT_STARTS = [first for first, _, _ in _SCRIPT_RANGES]
_SAMPLE_CHARS = 300
"""Length of each of the two samples of a text, from its beginning and from its middle.

Together the samples have about a hundred words.
"""
_MIN_SCRIPT_SHARE_DIVISOR = 3
"""A script decides the language if at least one in this many of the text's letters is in that script."""
_SPECIAL_LETTER_SHARE_DIVISOR = 50
"""The threshold for telling apart languages that share a script, such as Ukrainian and Russian.

A language is chosen if the text has at least one of its special letters for every this many shared letters.
"""
_MIN_WORDS_FOR_GUESS = 3
"""Minimum number of distinct words from which a language is guessed.

The first words of a new note are often names, or in another language than the finished note.
"""
_FREQUENT_WORD_SCORE = 6
"""The score that a frequent word adds to its language, on the scale of the module `letters`."""
_DEFAULT_LANGUAGE_SCORE = 6
_MIN_SCORE_MARGIN = 4
_KNOWN_SCORE_MARGIN = 12
"""A language counts as known only on more evidence than a guess needs."""
_ANY_SCRIPT = lazy_pattern("[\u0370-\u10ff\u3040-\ud7a3]")
"""Pattern that spans all of `_SCRIPT_RANGES`."""
_MAX_JUDGED_CHARS = 6_000
_SCRIPT_LANGUAGES = {lang for _, _, lang in _SCRIPT_RANGES} | {"fa", "ne", "yi"}
_PROOF_OF_LANGUAGE = {
    # Persian and Urdu have their own forms of these letters.
    "ar": lazy_pattern(r"(?s)\A(?!.*[کی]).*[ةيكى]"),
    "ru": lazy_pattern("[ыэЫЭ]"),
    # Japanese without kana lacks these frequent words.
    "zh": lazy_pattern("[这這们們么麼说說吗嗎没沒个是你]|的[^的，]*+[的，]"),
}
"""The signs that tell a language from others in its script."""
_FENCED_CODE = lazy_pattern(r"```.*?(?:```|\Z)", re.DOTALL)
_INLINE_CODE_TAG_OR_URL = lazy_pattern(r"`[^`\n]*`|<[^<>]*>|https?://\S+")
_WORD_PATTERN = lazy_pattern(r"[^\W\d_]+")
_LANGUAGE_SCORES_STRUCT = Struct(f"<{len(LATIN_LANGUAGES)}H")
"""The layout of the integer that holds the scores of all languages, with 16 bits for each."""
_NON_LETTERS_TO_SPACES = {code: " " for code in range(128) if not chr(code).isalpha()}
"""Translation table that turns all ASCII characters except letters into spaces.

Splitting the translated text is quicker than searching for its words.
"""


def primary(lang: str) -> str:
    """Return the primary subtag of a language tag (RFC 5646): `de` for `de-CH`."""
    return lang.partition("-")[0].lower()


@lru_cache(maxsize=256)
def analysed_as(lang: str) -> str:
    """Return the language whose stemmer and stop words are used for a language tag.

    The result is one of `LANGUAGES`, or `UNSTEMMED`.
    """
    subtag = primary(lang)
    return subtag if subtag in STEMMERS else UNSTEMMED


def guess_language(text: str, default: str) -> str:
    """Guess a text's language by its script, or else by its words and letters. Fall back on `default`.

    Only the writer's own machine uses the guess. Peers go by the record's `lang` field alone.
    """
    sample = _take_sample(text)
    return (
        guess_by_telltale_words(sample, default)
        or _guess_by_script(sample)
        or _guess_by_words(sample, default)
        or default
    )


def known_language(text: str, recorded: str | None = None, default: str | None = None) -> str:
    """Return the language to name to a screen reader or a translator, or "" if it is only a weak guess.

    `recorded` is the record's `lang`. Its writer may have stated it, but `guess_language` also fills it on
    little evidence, or with the `default`.
    """
    beginning = text[:_MAX_JUDGED_CHARS]
    if by_script := _find_main_script(beginning):
        if recorded and recorded != by_script and primary(recorded) not in LATIN_LANGUAGES:
            return recorded
        proof = _PROOF_OF_LANGUAGE.get(by_script)
        is_proven = proof is None or proof.search(beginning)
        return guess_by_telltale_words(_take_sample(text), "") or (by_script if is_proven else "")
    if recorded and recorded not in _SCRIPT_LANGUAGES and (recorded != default or recorded == "en"):
        return recorded
    return _known_by_words(_take_sample(text))


def is_english_tag(lang: str | None) -> bool:
    """Tell whether a record's `lang` means English, as a missing one does."""
    return primary(lang or "en") == "en"


def may_be_english(text: str) -> bool:
    """Tell whether neither the script nor the words of a short text, such as a query, say otherwise."""
    return not _find_main_script(text) and _known_by_words(_take_sample(text)) in ("", "en")


@word_cache(maxsize=256)
def _known_by_words(sample: str) -> str:
    guess = guess_by_telltale_words(sample, "") or _guess_by_words(sample, "", _KNOWN_SCORE_MARGIN)
    return guess if guess and guess not in _SCRIPT_LANGUAGES else ""


def _find_main_script(text: str) -> str | None:
    """Return the language of the script that has at least half of a text's letters, unless that is Latin."""
    if text.isascii() or not _ANY_SCRIPT.search(text):
        return None
    prose = _INLINE_CODE_TAG_OR_URL.sub(" ", _FENCED_CODE.sub(" ", text))
    for lang, count in _count_script_letters(prose).most_common(1):
        if 2 * count >= sum(map(str.isalpha, prose)):
            return lang
    return None


def _take_sample(text: str) -> str:
    prose = _FENCED_CODE.sub(" ", text) if "```" in text else text
    sample = prose
    if len(prose) > 2 * _SAMPLE_CHARS:
        middle_offset = len(prose) // 2
        sample = f"{prose[:_SAMPLE_CHARS]} {prose[middle_offset : middle_offset + _SAMPLE_CHARS]}"
    if "`" in sample or "<" in sample or "http" in sample:
        sample = _INLINE_CODE_TAG_OR_URL.sub(" ", sample)
    return sample


def _guess_by_script(text: str) -> str | None:
    counts = _count_script_letters(text)
    if not counts or counts.total() * _MIN_SCRIPT_SHARE_DIVISOR < sum(map(str.isalpha, text)):
        return None
    return max(sorted(counts), key=lambda lang: counts[lang])


def _count_script_letters(text: str) -> Counter[str]:
    """Count the letters of each script but Latin, by the language that it indicates."""
    counts: Counter[str] = Counter()
    if text.isascii():
        return counts
    for char, count in Counter(text).items():
        if not char.isalpha():
            continue
        index = bisect_right(_SCRIPT_STARTS, ord(char)) - 1
        if index >= 0 and ord(char) <= _SCRIPT_RANGES[index][1]:
            counts[_SCRIPT_RANGES[index][2]] += count
    # Japanese writes Han with Kana between, Chinese has none; Ukrainian and Serbian write letters that
    # Russian lacks among those that it has.
    for specific_lang, base_lang in (("ja", "zh"), ("uk", "ru"), ("sr", "ru")):
        if (
            counts[specific_lang]
            and counts[specific_lang] * _SPECIAL_LETTER_SHARE_DIVISOR >= counts[base_lang]
        ):
            counts[specific_lang] += counts.pop(base_lang, 0)
    return counts


def _guess_by_words(text: str, default: str, margin: int = _MIN_SCORE_MARGIN) -> str | None:
    """Guess the language of a text in Latin script, by its frequent words and its letter trigrams."""
    raw_words = set(
        text.translate(_NON_LETTERS_TO_SPACES).split() if text.isascii() else _WORD_PATTERN.findall(text)
    )
    if not text.isupper():
        # Abbreviations are words of some other language: AI, TODO, US.
        raw_words -= {word for word in filter(str.isupper, raw_words) if len(word) > 1}
    words = set(map(str.lower, raw_words))
    if len(words) < _MIN_WORDS_FOR_GUESS:
        return None
    total = sum(map(_word_scores, words))
    if default in LATIN_LANGUAGES:
        total += lane(default, _DEFAULT_LANGUAGE_SCORE)
    scores = _LANGUAGE_SCORES_STRUCT.unpack(total.to_bytes(_LANGUAGE_SCORES_STRUCT.size, "little"))
    second_best, best = sorted(scores)[-2:]
    return LATIN_LANGUAGES[scores.index(best)] if best - second_best >= margin else None


@word_cache(maxsize=16_384)
def _word_scores(word: str) -> int:
    """Return a word's scores for all languages, packed into one integer."""
    return _frequent_word_scores().get(word, 0) + sum(map(table().get, triples(word), repeat(0)))


@lru_cache(maxsize=1)
def _frequent_word_scores() -> dict[str, int]:
    """Map each frequent word to its scores for all languages, packed into one integer."""
    scores: dict[str, int] = {}
    stop_words = {lang: " ".join(words) for lang, words in STOP_WORDS.items() if lang in LATIN_LANGUAGES}
    for lang, words in (stop_words | _OTHER_FREQUENT_WORDS).items():
        for word in words.split():
            scores[word] = scores.get(word, 0) + lane(lang, _FREQUENT_WORD_SCORE)
    return scores
