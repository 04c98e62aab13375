"""A followed folder shares no covered picture unasked."""

import pytest

from pkn_protocol.control.items import PublishRequest
from pknd.base.errors import DomainError
from tests.support.documents import zipped
from tests.support.folders import KALE, write
from tests.support.following import following

pytestmark = pytest.mark.usefixtures("imports_for_friends")

PLACE = '<xfrm><off x="0" y="0"/><ext cx="914400" cy="914400"/></xfrm>'
SHAPES = f"<pic><spPr>{PLACE}</spPr></pic><sp><spPr>{PLACE}<solidFill/></spPr></sp>"


def slide(shapes: str) -> str:
    return f"<sld><cSld><spTree>{shapes}</spTree></cSld></sld>"


SLIDES = {"ppt/presentation.xml": "<p/>", "ppt/slides/slide1.xml": slide(SHAPES)}


@pytest.mark.slow
async def test_each_version_of_covered_slides_waits_for_a_yes(tmp_path):
    async with following(tmp_path, {"kale.md": KALE}) as garden:
        write(garden.folder, {"talk.pptx": zipped(SLIDES)})
        await garden.rests()
        assert await garden.kept() == {"talk.pptx"}
        with pytest.raises(DomainError, match="a shape may cover"):
            await garden.one.daemon.items.service.publish(PublishRequest(str(garden.folder / "talk.pptx")))
        await garden.share("talk.pptx")
        await garden.rests()
        assert (await garden.items())["talk.pptx"].audience == "trusted"

        shared = (await garden.items())["talk.pptx"]
        write(garden.folder, {"talk.pptx": zipped(SLIDES | {"ppt/slides/slide1.xml": slide(2 * SHAPES)})})
        await garden.rests()
        assert (await garden.items())["talk.pptx"].size == shared.size
        with pytest.raises(DomainError, match="a shape may cover"):
            await garden.one.daemon.items.service.publish(PublishRequest(str(garden.folder / "talk.pptx")))
        await garden.share("talk.pptx")
        await garden.rests()
        assert (await garden.items())["talk.pptx"].size > shared.size
