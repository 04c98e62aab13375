; The setup for one user, without questions. setup.py gives the defines.
; pkn_setup decides. This script unpacks and renames, since Python cannot move the folder that it runs from.
Target amd64-unicode
; LZMA would save a third of the file, but takes five times as long to pack, and is slower to unpack.
SetCompressor zlib
SetCompress ${COMPRESS}
!include LogicLib.nsh
!include MUI2.nsh

Name "pkn"
OutFile "${SETUP}"
BrandingText "pkn ${VERSION}"
RequestExecutionLevel user
ManifestDPIAware true
AllowSkipFiles off
AutoCloseWindow true
ShowInstDetails nevershow
ShowUninstDetails nevershow
!ifdef SIGNER
  !finalize '"${SIGNER}" "%1"' = 0
  !uninstfinalize '"${SIGNER}" "%1"' = 0
!endif

!define MUI_ICON "${APP}/pkn.ico"
!define MUI_UNICON "${APP}/pkn.ico"
!define MUI_PAGE_HEADER_TEXT "Installing pkn"
!define MUI_PAGE_HEADER_SUBTEXT "It opens in your browser when it is ready."
!insertmacro MUI_PAGE_INSTFILES
!define MUI_UNCONFIRMPAGE_TEXT_TOP "This removes the program. Your pages, notes and keys stay on this computer."
!insertmacro MUI_UNPAGE_CONFIRM
!insertmacro MUI_UNPAGE_INSTFILES
!insertmacro MUI_LANGUAGE English

VIProductVersion "${FOUR_NUMBERS}"
VIAddVersionKey ProductName "pkn"
VIAddVersionKey FileDescription "pkn setup"
VIAddVersionKey ProductVersion "${VERSION}"
VIAddVersionKey FileVersion "${VERSION}"
VIAddVersionKey LegalCopyright "Apache License 2.0"

!define LISTED "Software\Microsoft\Windows\CurrentVersion\Uninstall\pkn"
!define UNCHANGED "Nothing was changed."

; Exit codes, as in docs/reference/installing.md. NSIS itself gives 2 if it cannot unpack.
!define NEWER 3
!define IN_USE 4
!define DOES_NOT_RUN 5
!define UNFINISHED 6

Var Status

; Runs a step of pkn_setup with the Python in FOLDER.
!macro Step FOLDER NAME
  ClearErrors
  ExecWait '"$INSTDIR\${FOLDER}\pythonw.exe" -m pkn_setup ${NAME}' $Status
  ${IfThen} ${Errors} ${|} StrCpy $Status -1 ${|}
!macroend

; Tries for ten seconds, since virus scanners hold new files for a while.
!macro Move FROM TO
  ${For} $0 1 20
    ClearErrors
    Rename "$INSTDIR\${FROM}" "$INSTDIR\${TO}"
    ${IfNotThen} ${Errors} ${|} ${Break} ${|}
    Sleep 500
  ${Next}
!macroend

!macro Say WORDS
  SetDetailsPrint textonly
  DetailPrint "${WORDS}"
  SetDetailsPrint none
!macroend

!macro End CODE WORDS
  MessageBox MB_OK|MB_ICONEXCLAMATION "${WORDS}" /SD IDOK
  SetErrorLevel ${CODE}
  Quit
!macroend

!macro Fail CODE WORDS
  RMDir /r "$INSTDIR\new"
  !insertmacro End ${CODE} "${WORDS}$\n$\nDetails are in $INSTDIR\setup.log"
!macroend

!macro Begin
  ; Also against /D: the firewall's rule names this path, and folders in it are deleted.
  StrCpy $INSTDIR "$LOCALAPPDATA\Programs\pkn"
  System::Call 'kernel32::CreateMutexW(p 0, i 0, w "pkn setup") p ?e'
  Pop $0
  ${If} $0 = 183 ; ERROR_ALREADY_EXISTS
    !insertmacro End ${IN_USE} "The setup of pkn is already running. Wait until it has finished."
  ${EndIf}
!macroend

Function .onInit
  !insertmacro Begin
FunctionEnd

Function un.onInit
  !insertmacro Begin
FunctionEnd

Function .onInstFailed
  SetOutPath "$PROFILE"
  RMDir /r "$INSTDIR\new"
FunctionEnd

Section Unpack
  !insertmacro Say "Copying files"
  ; An earlier setup may have been cut off between its two renames. Otherwise this fails.
  Rename "$INSTDIR\old" "$INSTDIR\app"
  RMDir /r "$INSTDIR\old"
  RMDir /r "$INSTDIR\new"
  ${If} ${FileExists} "$INSTDIR\new\*.*"
    !insertmacro End ${IN_USE} "Files of an earlier setup are in use. Restart the computer, and try again."
  ${EndIf}
  SetOutPath "$INSTDIR\new"
  File /r "${APP}/*"
  ; A working folder cannot be renamed, and the browser inherits this one.
  SetOutPath "$PROFILE"

  !insertmacro Say "Checking that pkn runs on this computer"
  !insertmacro Step new check
  ${If} $Status = ${NEWER}
    !insertmacro Fail ${NEWER} "This setup has pkn ${VERSION}, and you already use a newer one. ${UNCHANGED}"
  ${ElseIf} $Status <> 0
    !insertmacro Fail ${DOES_NOT_RUN} "pkn ${VERSION} does not run on this computer. ${UNCHANGED} \
      Ask your IT department whether a security rule blocks it."
  ${EndIf}
SectionEnd

Section Replace
  ${If} ${FileExists} "$INSTDIR\app\*.*"
    !insertmacro Say "Stopping the earlier pkn"
    !insertmacro Step new stop
    ${If} $Status = 0
      !insertmacro Move app old
    ${EndIf}
  ${EndIf}
  ${IfNot} ${FileExists} "$INSTDIR\app\*.*"
    !insertmacro Move new app
  ${EndIf}
  ${If} ${FileExists} "$INSTDIR\new\*.*"
    ${IfNot} ${FileExists} "$INSTDIR\app\*.*"
      !insertmacro Move old app
    ${EndIf}
    !insertmacro Step new resume
    !insertmacro Fail ${IN_USE} "Another program is using the files of pkn. ${UNCHANGED} \
      Restart the computer, and run this setup again."
  ${EndIf}
SectionEnd

Section Finish
  !insertmacro Say "Finishing"
  WriteUninstaller "$INSTDIR\uninstall.exe"
  WriteRegStr HKCU "${LISTED}" DisplayName "pkn"
  WriteRegStr HKCU "${LISTED}" DisplayVersion "${VERSION}"
  WriteRegStr HKCU "${LISTED}" DisplayIcon "$INSTDIR\app\pkn.ico"
  WriteRegStr HKCU "${LISTED}" InstallLocation "$INSTDIR"
  WriteRegStr HKCU "${LISTED}" UninstallString '"$INSTDIR\uninstall.exe"'
  WriteRegStr HKCU "${LISTED}" QuietUninstallString '"$INSTDIR\uninstall.exe" /S'
  WriteRegDWORD HKCU "${LISTED}" EstimatedSize ${KIB}
  WriteRegDWORD HKCU "${LISTED}" NoModify 1
  WriteRegDWORD HKCU "${LISTED}" NoRepair 1
  !insertmacro Step app finish
  RMDir /r "$INSTDIR\old"
  ${If} $Status <> 0
    !insertmacro Fail ${UNFINISHED} "pkn is installed, but it did not start, or its icon is missing. \
      Run this setup again."
  ${EndIf}
  ${IfNot} ${Silent}
    Exec '"$INSTDIR\app\pythonw.exe" -m pkn_cli.desktop'
  ${EndIf}
SectionEnd

Section Uninstall
  !insertmacro Say "Removing pkn"
  SetOutPath "$PROFILE"
  ; A damaged program must go too, so a failure is only reported in the end.
  !insertmacro Step app remove
  RMDir /r "$INSTDIR\old"
  RMDir /r "$INSTDIR\new"
  !insertmacro Move app old
  ${If} ${FileExists} "$INSTDIR\app\*.*"
    !insertmacro End ${IN_USE} "Another program is using the files of pkn. Restart the computer, and try again."
  ${EndIf}
  RMDir /r "$INSTDIR\old"
  DeleteRegKey HKCU "${LISTED}"
  Delete "$INSTDIR\uninstall.exe"
  Delete "$INSTDIR\stopped.json"
  ${If} $Status <> 0
    !insertmacro Fail ${UNFINISHED} "pkn is removed, but its shortcuts may be left. You can delete them."
  ${EndIf}
  Delete "$INSTDIR\setup.log"
  RMDir "$INSTDIR"
SectionEnd
