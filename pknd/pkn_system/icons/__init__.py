"""The icon in each system's menu, and the file type of invitations."""

from pkn_protocol.invitations.message import INVITATION_FILE_SUFFIX

SUMMARY = "Your notes and your team's wiki"
"""Description of pkn that the system shows with the icon."""
INVITATION_SUFFIX = INVITATION_FILE_SUFFIX
INVITATION_MEDIA_TYPE = "application/x-pkn-invitation"
INVITATION_KIND = "pkn invitation"
"""Name that the system shows for the file type of invitations."""
