# Completion of quorate for PowerShell. The program supplies the candidates.
Register-ArgumentCompleter -Native -CommandName quorate -ScriptBlock {
    param($word, $command, $cursor)
    $length = $cursor - $command.Extent.StartOffset
    $line = $command.Extent.Text.PadRight($length).Substring(0, $length)
    & $command.GetCommandName() __complete $line 2>$null | Where-Object { $_ } | ForEach-Object {
        $escaped = [System.Management.Automation.Language.CodeGeneration]::EscapeSingleQuotedStringContent($_)
        $text = if ($_ -match '^[\w/=.:-]+$') { $_ } else { "'$escaped'" }
        [System.Management.Automation.CompletionResult]::new($text, $_, 'ParameterValue', $_)
    }
}
