"""Startup code that creates and connects the daemon's services for writing and reading items."""

import asyncio
from functools import partial

from pknd.base.tasks import Loop
from pknd.base.version import VERSION
from pknd.formats.http_client.client import HttpClient
from pknd.formats.http_client.routes import RouteChooser
from pknd.formats.media.reader import MediaReader
from pknd.items.assistants.drafts import AssistantDrafts
from pknd.items.assistants.notes import AssistantNotes
from pknd.items.assistants.reading import AssistantReader
from pknd.items.audience_changes.missed_notices import MissedNotices
from pknd.items.audience_changes.notebook import TrustedNotes
from pknd.items.audience_changes.repeats import RepeatedAudienceChanges
from pknd.items.audience_changes.service import AudienceChanger
from pknd.items.audience_changes.shared_by_mistake import SharedByMistake
from pknd.items.contents.broken_libraries import BrokenLibraries
from pknd.items.contents.previews import Media
from pknd.items.deleting.duplicates.merging import DuplicateItems
from pknd.items.deleting.postponed import PostponedNarrowing
from pknd.items.deleting.rescued_words import ErasedWorkSaver
from pknd.items.drafts.service import Drafts
from pknd.items.drafts.sweeping import DraftSweeper
from pknd.items.editing.merge_versions import MergeVersionPublisher
from pknd.items.editing.renamed_folders import RenamingFollower
from pknd.items.editing.service import EditingService
from pknd.items.live.colleagues import Colleagues
from pknd.items.live.service import LiveEditing
from pknd.items.publishing.ancestry_records import QueuedAncestryRecords, state_that_past_is_kept
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.web_pages import WebPageFetcher
from pknd.items.reading.collections import Collections
from pknd.items.reading.shelf import Shelf
from pknd.items.reading.summaries import online_source_devices
from pknd.items.recognition.corrections import Corrections
from pknd.items.recognition.retracting import DroppedPartRetractor
from pknd.items.recognition.service import RecognitionService
from pknd.items.recognition.unlinked import track_unlinked_files
from pknd.items.remarks.quotes import QuoteService
from pknd.items.remarks.relay import RemarkRelay
from pknd.items.remarks.service import RemarkService
from pknd.items.repairs import Repair, repair_loop
from pknd.items.service import Items
from pknd.items.sign_offs.service import SignOffService
from pknd.items.sources.originals import OriginalCopier
from pknd.items.tagging import Tagger
from pknd.items.templates import Templates
from pknd.items.trash.adding import Trasher
from pknd.items.trash.expiry import TrashExpiry
from pknd.items.trash.restoring import Restorer
from pknd.network.reach.holders import reach_device
from pknd.network.wiring import NetworkServices
from pknd.social.people.identity import Identity
from pknd.social.people.writing_loops import writing_loop
from pknd.social.wiring import SocialServices
from pknd.storage.config.settings import Config
from pknd.storage.store.changes import Topic
from pknd.storage.wiring import StorageServices

_QUOTE_FETCH_SECONDS = 5.0


class ItemServices:
    """Container of the library subsystem's services and background loops."""

    def __init__(self, storage: StorageServices, social: SocialServices, network: NetworkServices) -> None:
        self._env = storage.env
        self._config = storage.config
        self._people = social.people
        self._network = network
        self._create_readers(storage.routes)
        self._create_publisher()
        self._create_organising()
        # Upward: this service of the social subsystem publishes the user's name.
        self.identity = Identity(self._env, storage.home.keys, self.publisher, self._people)
        self._create_items()
        self._create_editing()
        self._create_audience_changes()
        self._create_assistant_services()
        # Upward: a new name in the settings is published before the change is confirmed.
        self._applied_name = storage.config.config.name
        storage.config_changed.add(self._sync_profile_name)
        self.loops = self._background_loops()

    def _create_readers(self, routes: RouteChooser) -> None:
        """Create the services that read media files and download web pages."""
        self.media = Media(self._env.store, MediaReader())
        self.broken_libraries = BrokenLibraries(self._env.store)
        self.http = HttpClient(f"pkn/{VERSION}", routes, self._env.now)
        self.web_page_fetcher = WebPageFetcher(self.http, self.media.reader)

    def _create_publisher(self) -> None:
        """Create the publisher, which signs and stores the user's records, and the relay of remarks."""
        network = self._network
        self.publisher = Publisher(
            self._env,
            self._config,
            self._people,
            self.media.reader,
            announce=network.announce,
            check_room=network.retention.check_free_space,
        )
        self.originals = OriginalCopier(
            self._env, self.publisher.keep_removed_parts, lambda: self._config.config.backup_folder
        )
        # Upward: `People` publishes vouches and announces keys, but the publisher itself needs `People`.
        self._people.set_dependencies(self.publisher, online=network.channel.connected_authors)
        self.remark_relay = RemarkRelay(self._env, self._people, network.announce)

    def _create_organising(self) -> None:
        """Create the services that list items and keep them in order: folders, favourites and duplicates."""
        env = self._env
        self.holders = partial(online_source_devices, self._network.channel, env.keys.device)
        self.collections = Collections(env, self.publisher)
        self.shelf = Shelf(env, self.publisher)
        self.duplicates = DuplicateItems(env, self.publisher)

    def _create_items(self) -> None:
        """Create the services for items, the remarks on them, and the words in recordings and scans."""
        env = self._env
        clock_warning = self._network.clocks.warning
        # Quotes need `items`, which needs the remarks. The lambda breaks this circle.
        quotes = QuoteService(
            lambda versions: self.service.show_versions(versions, timeout_s=_QUOTE_FETCH_SECONDS)
        )
        self.remarks = RemarkService(env, self._people, self.publisher, quotes, clock_warning)
        self.service: Items = Items(
            env,
            self._config,
            self._people,
            self.publisher,
            self.remarks,
            self._network.fetcher,
            self.media,
            self.web_page_fetcher,
            holders=self.holders,
            clock_warning=clock_warning,
        )
        self.tagger = Tagger(env, self._people, self.service, self.remarks)
        self.recognition = RecognitionService(env, self._config, self.publisher, self.service.contents)
        self.corrections = Corrections(env.store, self.publisher)

    def _create_editing(self) -> None:
        """Create the services for work on pages: templates, edits, live editing, drafts and sign-offs."""
        env = self._env
        people = self._people
        network = self._network
        self.templates = Templates(env, self.service, self.shelf)
        self.editing = EditingService(env, self._config, people, self.publisher, self.service)
        reach_colleague = partial(reach_device, network.reach.meetings)
        self._colleagues = Colleagues(env, people, network.channel, reach_colleague)
        self.live = LiveEditing(env, people, self._colleagues, self.publisher, self.service)
        self.drafts = Drafts(env, self.publisher, self.service, self.live)
        self.sign_offs = SignOffService(env, self.publisher, self.service.contents, network.clocks.warning)

    def _create_assistant_services(self) -> None:
        """Create the services through which assistants read, keep notes and leave drafts."""
        env = self._env
        self.assistant_reader = AssistantReader(env.store, self._people, self.service, self.media)
        self.assistant_notes = AssistantNotes(env.store, self.publisher)
        self.assistant_drafts = AssistantDrafts(
            env, self._people, self.service, self.remarks, self.drafts, self.assistant_reader
        )

    def _create_audience_changes(self) -> None:
        """Create the services that give items other readers, or find items shared by mistake."""
        env = self._env
        self.audience_changer = AudienceChanger(env, self.publisher, self.service, self.service.deleting)
        folders = self.collections.folders
        self.trasher = Trasher(env, self.service, folders)
        self.restorer = Restorer(env, self._people, self.service, folders, self.audience_changer, self.tagger)
        self._trash_expiry = TrashExpiry(
            env, self.service, self.restorer, lambda: bool(self._network.clocks.agreeing_devices())
        )
        self.repeated_audience_changes = RepeatedAudienceChanges(env, self.audience_changer)
        self.trusted_notes = TrustedNotes(env, self._people, self.audience_changer)
        # Upward: only the inviter's answer shows that the notes have to be made private.
        self._network.joining.make_private = self.trusted_notes.make_private_unwatched
        self.shared_by_mistake = SharedByMistake(env, self._people)
        self.postponed_narrowing = PostponedNarrowing(env.store, self._people, self.service.retracting)

    def _background_loops(self) -> dict[str, Loop]:
        """Create the services that only run in the background, and return all loops by name."""
        env = self._env
        people = self._people
        draft_sweeper = DraftSweeper(env, self.publisher, self.service, self.live, self.drafts)
        return {
            "broken libraries": self.broken_libraries.run,
            "originals": self.originals.run,
            "past": writing_loop(people, partial(state_that_past_is_kept, env)),
            **{name: repair_loop(env.store, people, repair) for name, repair in self._repairs().items()},
            "drafts": draft_sweeper.run,
            "writers": self._colleagues.run,
            "recognition": writing_loop(people, self.recognition.run),
            "unlinked files": partial(track_unlinked_files, env.store),
            "shelf": self.shelf.run,
        }

    def _repairs(self) -> dict[str, Repair]:
        """Return the work that signs records unasked. A comment names what its row waits for."""
        env = self._env
        publisher = self.publisher
        peers = self._network.sync.wait_until_caught_up
        peers_and_own_computers = self._network.caught_up_with_devices
        return {
            "pass on": Repair(
                self.remark_relay, (Topic.REMARKS, Topic.OWN_ITEMS, Topic.PEOPLE), debounce_seconds=0.05
            ),
            "edits": Repair(
                self.editing.suggestions,
                (Topic.REMARKS, Topic.OWN_ITEMS, Topic.PEOPLE),
                waits_for=peers,  # the decision on an edit, after a restore
                debounce_seconds=0.05,
                retry_topics=(Topic.ITEMS, Topic.CONNECTIONS),
            ),
            "audience changes": Repair(
                self.repeated_audience_changes,
                (Topic.REMARKS, Topic.PEOPLE),
                waits_for=peers_and_own_computers,  # the private item, or one that shares the text again
                wait_seconds=60,
                runs_while_paused=True,
            ),
            "merge versions": Repair(
                MergeVersionPublisher(env, publisher),
                (Topic.CIRCLE_RECORDS, Topic.MERGE_DUE, Topic.REMOVALS, Topic.PEOPLE),
                waits_for=peers,  # another's merge version, or the trash
                debounce_seconds=0.5,
                retry_topics=(Topic.COMMITS,),  # No topic signals the arrival of a text.
            ),
            # It waits for the renaming's own moves, and later ones.
            "renamed folders": Repair(RenamingFollower(env, publisher), (Topic.RENAMINGS,), waits_for=peers),
            "ancestry records": Repair(
                QueuedAncestryRecords(env, self._people, publisher.announce_stored),
                (Topic.ANCESTRY_DUE, Topic.OWN_STATE),
                waits_for=peers,  # those that another computer has written
            ),
            "missed notices": Repair(
                MissedNotices(env, publisher, self.service.erasing),
                (Topic.NOTICES,),
                waits_for=peers,  # the new item, or a version that undoes the move
                wait_seconds=60,
                runs_while_paused=True,
            ),
            "rescued words": Repair(
                ErasedWorkSaver(env, publisher, self.service.retracting),
                (Topic.RESCUED,),
                waits_for=peers,  # the rest of the erasure
                wait_seconds=10,
                runs_while_paused=True,
                debounce_seconds=0.5,
                retry_topics=(Topic.STATES,),
            ),
            "trash": Repair(
                self._trash_expiry,
                (Topic.OWN_TRASH,),
                waits_for=peers_and_own_computers,  # a restoration, or the deletion of a file's note
                debounce_seconds=2,  # Each pass reads the whole trash, and a folder arrives in many batches.
                check_seconds=600,
            ),
            "duplicates": Repair(
                self.duplicates,
                (Topic.OTHER_DEVICES_ITEMS,),
                waits_for=peers_and_own_computers,  # a comment on the spare copy
            ),
            "narrowing": Repair(
                self.postponed_narrowing,
                (Topic.REMOVALS, Topic.OWN_ITEMS),
                runs_while_paused=True,
                debounce_seconds=0.5,
            ),
            "shared versions": Repair(
                self.live,
                (Topic.STATES, Topic.REMOVALS, Topic.REMARKS),
                runs_while_paused=True,
                debounce_seconds=0.5,
            ),
            "dropped parts": Repair(
                DroppedPartRetractor(env.store, publisher), (Topic.REMOVALS, Topic.REMARKS, Topic.PEOPLE)
            ),
        }

    async def close(self) -> None:
        """Close the services that have work in progress, and end the child processes."""
        await self.live.close()
        await self.shelf.close()
        await self.remarks.quotes.close()
        for service in (self.media, self.web_page_fetcher):
            await asyncio.to_thread(service.close)

    async def _sync_profile_name(self, config: Config) -> None:
        """Publish the name if its setting has changed. A change of another setting publishes nothing."""
        if config.name is not None:
            if config.name != self._applied_name:
                await self.identity.rename(config.name)
            await self._people.refresh()
        self._applied_name = config.name
