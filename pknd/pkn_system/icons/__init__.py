"""The icon in each system's menu, and the file type of invitations."""

SUMMARY = "Your notes and your team's wiki"
INVITATION_SUFFIX = ".pkninvite"
INVITATION_MEDIA_TYPE = "application/x-pkn-invitation"
INVITATION_KIND = "pkn invitation"
