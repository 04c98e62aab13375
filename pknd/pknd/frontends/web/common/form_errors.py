"""A refused form as its user gets it back: with what was typed, and with the error beside its field.

This works on the rendered view, so a template needs to do nothing for it.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from multidict import MultiMapping

from pkn_protocol.control.errors import ErrorBody, ErrorCode
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.http_client.urls import without_credentials

if TYPE_CHECKING:
    from lxml.html import HtmlElement

TOKEN_FIELD = "token"  # noqa: S105 - the name of a field
TYPED_FIELDS = ("text", "note", "message", "title", "tag", "right")
"""The fields for the user's own words, which are shown even where their form is not.

The field `words` is left out, since it holds recovery words or a password to erase.
"""
_TICKED_TYPES = ("checkbox", "radio")
_YES_PATTERN = re.compile(r"sure|widen|merge|secret|same|unshown|agreed-\d+")
"""The checkboxes for a yes. It must be given anew, since the question may have changed."""
_FIELD_BY_CODE: Mapping[str, str] = {
    ErrorCode.UNCONFIRMED: "sure",
    "widens": "widen",
    "wrong-words": "words",
    ErrorCode.BAD_INVITATION: "link",
}
"""The field that an error is about, or the checkbox that overrules it."""
_UNWRITABLE_PATTERN = re.compile(r"[\x00-\x08\x0b-\x1f\ufffe\uffff]")
"""Characters that lxml refuses, and the CR of a browser's line ends."""
_MIN_QUOTED_CHARS = 4
"""A shorter value stands in a message by chance, unless it has quotation marks."""


class FieldError(DomainError):
    """A form error that names its field, for a form in which that is not evident."""

    def __init__(self, field: str, message: str, hint: str = "") -> None:
        super().__init__(ErrorCode.BAD_REQUEST, message, hint)
        self.field = field


@value_class
class FormError:
    """A form that was sent, and its error."""

    action: str
    """The path to which the form was sent."""
    fields: MultiMapping[Any]
    error: ErrorBody
    cause: Exception


def show_form_error(
    view: str, path: str, form_error: FormError, render_alert: Callable[[str, list[str]], str]
) -> str:
    """Put a form error into its form in the view at `path`, or on top if the view has no such form any more.

    `render_alert` gets the label of the field, and the typed words that have no place in the view.
    """
    # Most daemons never refuse a form, and the library takes memory.
    from lxml import html

    document = html.document_fromstring(view, html.HTMLParser(huge_tree=True))
    form = _find_form(document, path, form_error)
    controls = [] if form is None else [control for control in _controls(form) if _is_chosen_by_user(control)]
    # A plan sends its named readers as one list. The template has turned that into ticks again.
    has_list = "to_person" not in form_error.fields and str(form_error.fields.get("to")).startswith("did:")
    for control in controls:
        if not (has_list and control.name in ("to", "to_person")):
            _fill(control, form_error.fields)
    field = _find_field(controls, form_error)
    lost_words = [] if controls else _list_lost_words(document, form_error.fields)
    alert = html.fragment_fromstring(render_alert(_label_of(field), lost_words))
    if not controls:
        document.get_element_by_id("main", document.body).insert(0, alert)
    elif field is None:
        _row_of(controls[-1]).addnext(alert)
    else:
        _row_of(field).addnext(alert)
        for other in document.xpath("//*[@autofocus]"):
            del other.attrib["autofocus"]
        field.attrib.update({"aria-invalid": "true", "aria-describedby": alert.get("id"), "autofocus": ""})
    for box in alert.iterancestors("details", "dialog"):
        box.set("open", "")
    return str(html.tostring(document, encoding="unicode", doctype="<!doctype html>"))


def _controls(form: HtmlElement) -> Iterator[HtmlElement]:
    controls = form.iter("input", "textarea", "select")
    return (control for control in controls if control.name and control.name != TOKEN_FIELD)


def _is_chosen_by_user(control: HtmlElement) -> bool:
    # A choice that sends itself shows a state, which the form error has left as it was.
    return control.get("type") != "hidden" and "data-sends" not in control.attrib


def _find_form(document: HtmlElement, path: str, form_error: FormError) -> HtmlElement | None:
    """Find the form that was sent. Hidden values tell apart the forms that share an action."""
    fields = form_error.fields

    def is_candidate(form: HtmlElement) -> bool:
        actions = (form.get("action") or path, *form.xpath(".//@formaction"))
        return form_error.action in (action.partition("?")[0] for action in actions) and all(
            control.value in fields.getall(control.name, [control.value])
            for control in _controls(form)
            if control.get("type") == "hidden"
        )

    def count_differences(form: HtmlElement) -> int:
        always_sent = {
            control.name for control in _controls(form) if control.get("type") not in _TICKED_TYPES
        }
        return len(always_sent - set(fields)) + len(set(fields) - set(form.xpath(".//@name")))

    forms = filter(is_candidate, document.xpath("//form[@method='post'][not(@data-editor)]"))
    return min(forms, key=count_differences, default=None)


def _fill(control: HtmlElement, fields: MultiMapping[Any]) -> None:
    values = [value for value in fields.getall(control.name, ()) if isinstance(value, str)]
    if control.get("type") in _TICKED_TYPES:
        control.checked = control.get("value", "on") in values and not _YES_PATTERN.fullmatch(control.name)
    elif control.tag == "select":
        if values and values[0] in control.value_options:
            control.value = values[0]
    elif values and control.get("type") not in ("password", "file"):
        text = _UNWRITABLE_PATTERN.sub("", values[0])
        control.value = without_credentials(text) if "data-no-credentials" in control.attrib else text


def _find_field(controls: list[HtmlElement], form_error: FormError) -> HtmlElement | None:
    """Find the field that an error is about. Return None if nothing points to a single one."""
    message = form_error.error.message
    name = getattr(form_error.cause, "field", None) or _FIELD_BY_CODE.get(form_error.error.code)
    # The error of a list of ticks stands below the list.
    named = [control for control in controls if control.name == name][-1:]
    texts = {
        control: (control.value or "").strip()
        for control in controls
        if control.tag != "select" and control.get("type") not in _TICKED_TYPES
    }
    quoted = [
        control
        for control, text in texts.items()
        if text and (text if len(text) >= _MIN_QUOTED_CHARS else repr(text)) in message
    ]
    mentioned = [control for control in texts if control.name in re.findall(r"\w+", message)]
    filled = [control for control, text in texts.items() if text] or list(texts)
    return next(iter(named or quoted or mentioned or (filled if len(filled) == 1 else ())), None)


def _label_of(field: HtmlElement | None) -> str:
    if field is None:
        return ""
    labels = "string(ancestor::label/span[1] | //label[@for = $id])"
    return str(field.xpath(labels, id=field.get("id", "")) or field.get("aria-label", ""))


def _row_of(control: HtmlElement) -> HtmlElement:
    """Return the element below which a control's error stands."""
    return next(iter(control.xpath("(ancestor::label | ancestor::p)[ancestor::form]")), control)


def _list_lost_words(document: HtmlElement, fields: MultiMapping[Any]) -> list[str]:
    shown = {" ".join(text.split()) for text in document.xpath("//textarea/text() | //input/@value")}
    texts = (fields.get(name) for name in TYPED_FIELDS)
    return [text for text in texts if isinstance(text, str) and " ".join(text.split()) not in {"", *shown}]
