@echo off
rem Runs Lockholm's client commands on Windows, with the Node in PATH.
setlocal
rem Without this variable, cmd would prefer a program named node in the current folder.
set NoDefaultCurrentDirectoryInExePath=1
node --eval "process.exitCode = Number(parseInt(process.versions.node) < 26)" <nul >nul 2>nul
if errorlevel 1 (
  echo lockholm: Lockholm needs Node 26 or newer. Install it from nodejs.org, and put it first in PATH. 1>&2
  exit /b 1
)
node "%~dp0..\dist\main.js" %*
exit /b %errorlevel%
