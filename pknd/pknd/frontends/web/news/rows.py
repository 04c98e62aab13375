"""Rows of news for Home and the inbox. They add names and links to the wording that all front ends share."""

from collections.abc import Iterable
from dataclasses import replace
from pathlib import PurePath
from urllib.parse import urlencode

from markupsafe import Markup

from pkn_protocol import news_words
from pkn_protocol.control.news import ERASURE_LATE, LATE, NOTE_STAYS, OWN_LATE, News, NewsLine, NewsReason
from pkn_protocol.naming import PersonName
from pkn_protocol.news_words import Headline, Offer, PeopleSentence, Subject
from pkn_protocol.values import value_class
from pknd.frontends.news_links import news_address
from pknd.frontends.web.common.advice import StepLink
from pknd.frontends.web.common.words import Speaker, as_sentence
from pknd.frontends.web.context import KnownPeople, WebContext


@value_class
class NewsRow:
    """A line of news about an item."""

    line: NewsLine
    person: Speaker
    headline: Headline
    address: str
    time: int

    @property
    def after_name(self) -> str:
        """The go-between of a comment, or the comma after a name that has its go-between already."""
        if self.person.carrier:
            return ","
        comment = None if self.line.by else self.line.comment
        return f", through {comment.through}," if comment and comment.through else ""

    @property
    def before_title(self) -> str:
        return f", {news_words.NEWEST}" if self.headline.is_bundle else ""

    @property
    def bundle_address(self) -> str:
        """The view that lists all items of a line that stands for several, or ""."""
        line = self.line
        if line.count == 1:
            return ""
        if line.feed:
            return "/entries?unread=1"
        if line.reason is NewsReason.QUESTION:
            return "/questions"
        if line.personal:
            return "/inbox?all=1"
        if line.reason is NewsReason.MATCH:
            return "/watched#searches"
        if line.event or line.remark:
            return ""
        return f"/search?by={(self.person.carrier or self.person).id}"

    @property
    def rating(self) -> str:
        return news_words.rating_of(self.line)

    @property
    def quote(self) -> str:
        return "" if self.rating else news_words.quote_of(self.line)

    @property
    def further_items(self) -> str:
        return news_words.further_items(self.line)

    @property
    def ending(self) -> str:
        """The end of the sentence after title and quote, and the explanation of an event."""
        line = self.line
        ends_in_question = line.item.title.endswith("?") and not self.rating
        ending = "" if self.quote or ends_in_question else "."
        if searches := news_words.matched_searches(line):
            ending = f", which {searches}."
        return f"{ending} {line.event_words[1]}" if line.event else ending

    @property
    def outcome(self) -> str:
        """The state of a question that no longer waits."""
        has_ended = self.line.state in ("solved", "closed")
        return self.line.state if has_ended and self.line.count == 1 else ""

    @property
    def steps(self) -> list[StepLink]:
        item = self.line.item
        steps_by_event = {
            LATE: StepLink("Decide what to do", f"/items/{item.item}/history"),
            ERASURE_LATE: StepLink("Erase them again", f"/erase?{urlencode({'circle': item.audience})}"),
            NOTE_STAYS: StepLink("Erase it…", f"/items/{item.item}/erase"),
            OWN_LATE: StepLink("Open your drafts", "/drafts"),
        }
        steps = [steps_by_event[self.line.event]] if self.line.event in steps_by_event else []
        if self.line.heads > 1:
            steps.append(StepLink("Resolve its conflict", f"/items/{item.item}/merge"))
        return steps


@value_class
class PeopleRow:
    """A line of news about people or a team."""

    sentence: Markup
    step: StepLink | None


def news_rows(lines: Iterable[NewsLine], known_people: KnownPeople) -> list[NewsRow]:
    rows = []
    for line in lines:
        actor = line.by or line.comment or line.shared
        person = known_people.comment_speaker(actor) if actor else known_people.speaker(line.item)
        time = line.event_time or (line.comment or line.shared or line.item).time
        headline = news_words.headline_of(line)
        rows.append(NewsRow(line, person, headline, news_address(line), time))
    return rows


def people_rows(context: WebContext, news: News, *, on_phone: bool) -> list[PeopleRow]:
    rows = []
    # A phone is not shown the computer's paths.
    news = replace(news, deleted_files=()) if on_phone else news
    for sentence in news_words.people_sentences(news, context.teams_of_two()):
        # A phone cannot change whom the user trusts.
        is_barred = on_phone and sentence.offer in (Offer.TRUST, Offer.UNTRUST)
        step = None if is_barred else _offered_step(context, sentence)
        rows.append(PeopleRow(_fill_in(sentence), step))
    return rows


def shown_feed_entries(lines: Iterable[NewsLine]) -> str:
    """List the feeds' entries among the news, for the form that marks them as read."""
    return " ".join(line.item.item for line in lines if line.item.feed)


def _fill_in(sentence: PeopleSentence) -> Markup:
    # The user comes first, since "You" has a capital letter.
    subjects = sorted(sentence.subjects, key=lambda subject: not subject.own)
    facts = dict(sentence.facts)
    if "path" in facts:
        facts["path"] = PurePath(facts["path"]).name
    if "team" in facts:
        facts["team"] = Markup("the team <bdi>{}</bdi>").format(facts["team"])
    pattern = Markup.escape(as_sentence(sentence.pattern))
    return pattern.format(who=Markup(", ").join(map(_link_person, subjects)), **facts)


def _link_person(subject: Subject) -> Markup:
    if subject.own:
        return Markup("You")
    label = str(PersonName(subject.name, subject.claimed)) if subject.name else "Somebody"
    return Markup('<a class="name" href="/people/{}">{}</a>').format(subject.id, label)


def _offered_step(context: WebContext, sentence: PeopleSentence) -> StepLink | None:
    if sentence.offer is Offer.TRUST:
        return StepLink("Do you know them?", f"/people/{sentence.subjects[0].id}/meet")
    if sentence.offer is Offer.UNTRUST:
        return StepLink("Stop trusting them?", f"/people/{sentence.subjects[0].id}")
    if sentence.offer is Offer.SHOW_TRASH:
        return StepLink("Open it", f"/items/{sentence.facts['item']}")
    if sentence.offer is Offer.LIST_FOLDERS:
        return StepLink("See your folders", "/folders")
    if sentence.offer is Offer.EXPLAIN_DEPARTURE and sentence.facts["team"] in context.left_teams():
        return StepLink("What that means", f"/circle?{urlencode({'name': sentence.facts['team']})}")
    return None
